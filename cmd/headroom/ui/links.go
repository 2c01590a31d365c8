package ui

import (
	"net/url"

	"headroom/cmd/headroom/internal/order"
	"headroom/cmd/headroom/internal/story"
)

// link is a link or button of a page.
type link struct{ Text, To string }

func hostLink(name string) string { return "/hosts/" + url.PathEscape(name) }

func vmLink(host, vm string) string { return hostLink(host) + "/vms/" + url.PathEscape(vm) }

func decisionLink(host, id string) string { return hostLink(host) + "/decisions/" + url.PathEscape(id) }

// orderLink returns the address of the question before an order. what is a VM or a
// decision, and to a host; both may be empty.
func orderLink(name order.Name, what, to string) string {
	q := url.Values{}
	if what != "" {
		q.Set("what", what)
	}
	if to != "" {
		q.Set("to", to)
	}
	if len(q) == 0 {
		return "/do/" + string(name)
	}
	return "/do/" + string(name) + "?" + q.Encode()
}

// newLinks returns the buttons of a headline. With readOnly none gives an order.
func newLinks(choices []story.Choice, readOnly bool) (out []link) {
	for _, c := range choices {
		switch {
		case c.Order == "":
			out = append(out, link{c.Text, decisionLink(c.Host, c.What)})
		case !readOnly:
			out = append(out, link{c.Text, orderLink(c.Order, c.What, c.To)})
		}
	}
	return out
}
