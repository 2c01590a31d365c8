package safety

import "testing"

func TestMirrorIsRefusedOnlyWhereItLosesWrites(t *testing.T) {
	const none = MirrorSynchronously + 1

	for version, c := range map[string]struct {
		firstFaulty MirrorKind
		fixedIn     string
	}{
		"7.2.22 (Debian 1:7.2+dfsg-7+deb12u18+b3)": {none, ""},
		"8.0.0":                           {MirrorSynchronously, "QEMU 10.0.9"},
		"8.1.5":                           {MirrorSynchronously, "QEMU 10.0.9"},
		"8.2.0":                           {MirrorChanges, "QEMU 10.0.9"},
		"9.1.0 (qemu-kvm-9.1.0-15.el9)":   {MirrorChanges, "QEMU 10.0.9"},
		"10.0.2Debian 1:10.0.2+ds-2":      {MirrorChanges, "QEMU 10.0.9"},
		"10.0.8":                          {MirrorChanges, "QEMU 10.0.9"},
		"10.0.9":                          {none, ""},
		"10.0.13 (Debian 1:10.0.13+ds-0)": {none, ""},
		"10.1.0":                          {MirrorWholeImages, "QEMU 10.1.5"},
		"10.1.4":                          {MirrorWholeImages, "QEMU 10.1.5"},
		"10.1.5":                          {none, ""},
		"10.2.1":                          {MirrorWholeImages, "QEMU 10.2.2"},
		"10.2.2":                          {none, ""},
		"11.0.0":                          {none, ""},
		"":                                {MirrorWholeImages, "QEMU 10.2.2"},
	} {
		for kind := range none {
			fault := FindMirrorFault(ParseQEMUBuild(version), kind)
			if (fault != nil) != (kind >= c.firstFaulty) || fault != nil && fault.FixedIn != c.fixedIn {
				t.Errorf("%q with a mirror of kind %d: %+v", version, kind, fault)
			}
		}
	}
}

// An acceptance must hold whether the version was read from the process or from libvirt's log.
func TestBothFormsOfAVersionAreOneBuild(t *testing.T) {
	const want = "10.0.2 (Debian 1:10.0.2+ds-2)"

	for _, text := range []string{want, "10.0.2Debian 1:10.0.2+ds-2"} {
		if got := ParseQEMUBuild(text).String(); got != want {
			t.Errorf("%q is read as %q", text, got)
		}
	}
}
