package hygiene

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file finds a figure on a page of results.

const numberPattern = `-?[0-9]+(?:,[0-9]{3})*(?:\.[0-9]+)?`

var anyNumber = regexp.MustCompile(numberPattern)

// findSection returns the text below a second-level heading; empty if there is none.
func findSection(page, anchor string) string {
	for section := range strings.SplitSeq(page, "\n## ") {
		title, text, _ := strings.Cut(section, "\n")
		if slices.Contains(anchors("## "+title), anchor) {
			return text
		}
	}
	return ""
}

// findFigure returns the only number of a section at a location, whose forms tests/bench/README.md describes.
func findFigure(section, location string) (string, error) {
	find := findInTables
	if strings.Contains(location, "…") {
		find = findInText
	}
	location, isSum := strings.CutSuffix(location, " | sum")
	found := find(section, location)
	if isSum && len(found) > 0 {
		return sumCounts(found)
	}
	if len(found) != 1 {
		return "", fmt.Errorf("%q matches %d figures, want one", location, len(found))
	}
	return found[0], nil
}

func sumCounts(counts []string) (string, error) {
	sum := 0
	for _, text := range counts {
		count, err := strconv.Atoi(text)
		if err != nil {
			return "", fmt.Errorf("only counts have a sum: %w", err)
		}
		sum += count
	}
	return strconv.Itoa(sum), nil
}

func findInText(section, phrase string) (found []string) {
	pattern := strings.Replace(regexp.QuoteMeta(phrase), "…", "("+numberPattern+")", 1)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(section, -1) {
		found = append(found, match[1])
	}
	return found
}

func findInTables(section, location string) (found []string) {
	keys := splitCells(location)
	position := 1
	if n, err := strconv.Atoi(keys[len(keys)-1]); err == nil && n > 0 && len(keys) > 2 {
		position = n
		keys = keys[:len(keys)-1]
	}
	rowKeys, heading := keys[:len(keys)-1], keys[len(keys)-1]
	for table := range strings.SplitSeq(section, "\n\n") {
		rows := strings.Split(strings.TrimSpace(table), "\n")
		column := slices.Index(splitCells(rows[0]), heading)
		for _, row := range rows[1:] {
			cells := splitCells(row)
			if column < len(rowKeys) || column >= len(cells) || !slices.Equal(cells[:len(rowKeys)], rowKeys) {
				continue
			}
			if numbers := anyNumber.FindAllString(cells[column], -1); len(numbers) >= position {
				found = append(found, numbers[position-1])
			}
		}
	}
	return found
}

func splitCells(row string) (cells []string) {
	for cell := range strings.SplitSeq(strings.Trim(row, "|"), "|") {
		cells = append(cells, strings.TrimSpace(cell))
	}
	return cells
}
