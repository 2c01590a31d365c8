// Package ui shows people the whole cluster, its hosts, VMs, decisions and migrations: the
// web page of `headroom ui`, for a browser on the operator's own machine, and the report.
//
// Server answers the browser. It asks the agent of this host by its socket (agent/api), or that of any
// host with an operator's certificate, and the agent asks the other hosts. Only a certificate gives orders to all hosts.
// Package story says in words what is coming and what is
// done about it, chart.go and clusterchart.go work out the pictures, and the files in
// pages draw both. actions.go asks before an order, and gives it.
//
// To add a page, write a method like Server.showMigrations, a template in pages, and its
// route in Server.Handler.
//
// Nothing here is kept: there are no accounts and no files. Of the agent the package must
// import only agent/api.
package ui
