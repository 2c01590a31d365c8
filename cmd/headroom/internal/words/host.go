package words

import "headroom/agent/api"

// Peak returns the highest demand that a host's VMs are forecast to have in the next minutes (P90), or nil.
func Peak(v *api.Overview) *float64 {
	var highest *float64
	for _, cores := range v.Soon.P90 {
		if cores != nil && (highest == nil || *cores > *highest) {
			highest = cores
		}
	}
	return highest
}
