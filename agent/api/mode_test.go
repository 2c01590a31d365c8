package api

func (f *fakeSource) Mode() Mode                   { return Mode{Mode: "auto", Configured: "advise"} }
func (f *fakeSource) SetMode(string) (Mode, error) { return f.Mode(), nil }
