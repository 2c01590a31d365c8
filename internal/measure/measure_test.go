package measure

import "testing"

func TestFormats(t *testing.T) {
	needed, free := Sizes(16384.0, 16300.0)
	large, small := Sizes(40960.0, 24576.0)

	for _, c := range [][2]string{
		{Size(0.0), "0 MiB"}, {Size(0.5), "512 KiB"}, {Size(512.0), "512 MiB"}, {Size(1023.9), "1 GiB"}, {Size(1536.0), "1.5 GiB"},
		{Size(65000.0), "63 GiB"}, {Size(-2048.0), "-2 GiB"}, {Size(1536.0 * 1024), "1.5 TiB"}, {Bytes(int64(40 << 30)), "40 GiB"},
		{needed, "16384 MiB"}, {free, "16300 MiB"}, {large, "40 GiB"}, {small, "24 GiB"},
		{Rate(850e3), "850 kB/s"}, {Rate(999.9e6), "1 GB/s"}, {CopySpeed(150e6), "143.1 MiB/s"},
		{Percent(1.094), "109 %"}, {Cores(0.5), "0.50"}, {RoughCores(4), "4"}, {RoughCores(0.54), "0.5"}, {RoughCores(27.3), "27"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
