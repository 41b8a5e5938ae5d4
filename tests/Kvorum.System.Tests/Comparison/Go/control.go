package main

import "net/http"

var controls = http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// control reports only a response, so a failure counts as late.
func control(o *order) {
	if response, err := controls.Get(o.Endpoints[0] + "/version"); err == nil {
		_ = response.Body.Close()
		report(o, "control", outcome{})
	}
}
