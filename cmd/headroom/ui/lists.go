package ui

import (
	"fmt"
	"maps"
	"net/url"
	"strconv"
)

// pageRows is the length of one page of a list.
const pageRows = 200

// tab is one of several views of a page.
type tab struct {
	link
	IsCurrent bool
}

// changeQuery returns the address of the same page with one parameter changed. A list then starts at its first page.
func changeQuery(query url.Values, name, value string) string {
	changed := maps.Clone(query)
	changed.Del("page")
	changed.Set(name, value)
	return "?" + changed.Encode()
}

// listSortTabs returns a tab for each order of a list.
func listSortTabs(query url.Values, keys []string, current string) (tabs []tab) {
	for _, key := range keys {
		tabs = append(tabs, tab{link{key, changeQuery(query, "sort", key)}, key == current})
	}
	return tabs
}

// pager says which part of a long list is shown. It is empty for a short one.
type pager struct {
	Text  string
	Links []link
}

// cutPage returns the page of a list that the query names.
func cutPage[T any](list []T, query url.Values) ([]T, pager) {
	pages := (len(list) + pageRows - 1) / pageRows
	if pages <= 1 {
		return list, pager{}
	}
	number, _ := strconv.Atoi(query.Get("page")) // anything else is the first page
	number = min(max(1, number), pages)
	first, end := (number-1)*pageRows, min(number*pageRows, len(list))
	p := pager{Text: fmt.Sprintf("%d to %d of %d", first+1, end, len(list))}
	if number > 1 {
		p.Links = append(p.Links, link{"Previous", changeQuery(query, "page", strconv.Itoa(number-1))})
	}
	if number < pages {
		p.Links = append(p.Links, link{"Next", changeQuery(query, "page", strconv.Itoa(number+1))})
	}
	return list[first:end], p
}
