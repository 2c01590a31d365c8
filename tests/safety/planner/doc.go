// Package planner tests the planner on sites with recorded demand, against an earlier planner and models of other
// balancers. README.md has the commands and the method.
package planner
