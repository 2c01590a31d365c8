// Package story tells in sentences what is coming in a cluster and what is done about it. The web page and
// `headroom top` draw the same story, each in its own way, so nothing here knows of HTML, addresses or
// terminals. Begin at NewHeadline.
//
// The package does no I/O. Of the agent it must import only agent/api.
package story
