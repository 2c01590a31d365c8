package display

import (
	"cmp"
	"slices"
)

// Column is the one definition of a column in a list of T, for the commands, top and the pages.
type Column[T any] struct {
	Head string
	Cell func(T) string
	// Subject tells what a row is about, for its link and its vmid. Only the first column has it.
	Subject func(T) Subject

	// Compare is the column's order, which the user chooses by SortKey.
	SortKey string
	Compare func(a, b T) int

	// IsDetail is true if only --verbose shows the column.
	IsDetail bool
	// IsOptional leaves the column out of a table in which all its cells are Absent.
	IsOptional bool
}

// Columns define a table.
type Columns[T any] []Column[T]

// Tabulate returns a row for each item. The caller has to say which hosts the items lack.
func (c Columns[T]) Tabulate(items []T, gaps Gaps) Table {
	t := Table{Rows: make([]Row, len(items)), Gaps: gaps}

	for _, column := range c {
		isFilled := func(item T) bool { return column.Cell(item) != Absent }
		if column.IsOptional && !slices.ContainsFunc(items, isFilled) {
			continue
		}

		t.Head = append(t.Head, column.Head)

		for i, item := range items {
			t.Rows[i].Cells = append(t.Rows[i].Cells, column.Cell(item))
			if column.Subject != nil {
				t.Rows[i].Subject = column.Subject(item)
			}
		}
	}

	return t
}

// Select leaves out the details, unless the user has asked for them.
func (c Columns[T]) Select(isVerbose bool) Columns[T] {
	return slices.DeleteFunc(slices.Clone(c), func(column Column[T]) bool { return column.IsDetail && !isVerbose })
}

// FindOrder returns nil if no column has that key.
func (c Columns[T]) FindOrder(key string) func(a, b T) int {
	for _, column := range c {
		if column.SortKey == key {
			return column.Compare
		}
	}

	return nil
}

// ListSortKeys returns the keys in the order of their columns.
func (c Columns[T]) ListSortKeys() (keys []string) {
	for _, column := range c {
		if column.SortKey != "" {
			keys = append(keys, column.SortKey)
		}
	}

	return keys
}

// Embed returns the columns of a part, such as a VM, for a list of wholes, such as VMs with their hosts.
// Where a whole lacks the part, because its host has not answered, the cells are Absent.
func Embed[Whole, Part any](findPart func(Whole) *Part, columns ...Column[Part]) (embedded Columns[Whole]) {
	for _, column := range columns {
		whole := Column[Whole]{Head: column.Head, IsDetail: column.IsDetail, IsOptional: column.IsOptional}
		whole.Cell = func(w Whole) string { return IfKnown(findPart(w), column.Cell) }

		embedded = append(embedded, whole)
	}

	return embedded
}

// LargestFirst returns the order of a figure. An unknown figure comes last.
func LargestFirst[T any](findFigure func(T) *float64) func(a, b T) int {
	unknown := new(-1.0)

	return func(a, b T) int { return cmp.Compare(*cmp.Or(findFigure(b), unknown), *cmp.Or(findFigure(a), unknown)) }
}
