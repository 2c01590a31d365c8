package series

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheUseOfTheCPUIsFound(t *testing.T) {
	for name, text := range map[string]string{
		"beside the size": "time,vm,cores,cpu %\n<A>,web1,2,45\n<B>,web1,2,58",
		"beside others":   "time,vm,cpu ready,cpu limit,CPU (MHz),CPU usage (%),mem %\n<A>,web1,1,2,900,45,7\n<B>,web1,1,2,990,58,7",
		"beside its peak": "time,vm,min cpu,max cpu,avg cpu\n<A>,web1,0.1,2,0.9\n<B>,web1,0.1,2,1.16",
		"idle time":       "time,vm,cpu_idle_percent\n<A>,web1,55\n<B>,web1,42",
		"among metrics":   "_time,_value,_field,_measurement,host\n<A>,7,used,mem,web1\n<A>,0.9,used,cpu,web1\n<B>,1.16,used,cpu,web1",
		"among items":     "Time,web1: Memory utilization,web1: CPU utilization\n<A>,7,0.9\n<B>,7,1.16",
		"beside a mean":   "Time,web1,db1,avg\n<A>,0.9,null,0.9\n<B>,1.16,null,1.16",
		"cores added":     "time,vm,vcpu,cores\n<A>,web1,0,0.5\n<B>,web1,0,1\n<A>,web1,1,0.4\n<B>,web1,1,0.16",
		"CPUs as 1.0":     "time,vm,vcpu,cores\n<A>,web1,0.0,0.5\n<B>,web1,0.0,1\n<A>,web1,1.0,0.4\n<B>,web1,1.0,0.16",
		"shares averaged": "time,host,cpu,usage_active\n<A>,web1,cpu0,90\n<A>,web1,cpu1,0\n<B>,web1,cpu0,16\n<B>,web1,cpu1,100",
		"the sum last":    "time,host,cpu,usage_active\n<A>,web1,cpu0,1\n<A>,web1,cpu-total,45\n<B>,web1,cpu0,1\n<B>,web1,cpu-total,58",
		"a new header":    "time,vm,cores\n<A>,web1,0.9\ncpu %,time,vm\n58,<B>,web1",
		"sadf's sections": "web1;-1;<A>;LINUX-RESTART\t(2 CPU)\n# hostname;interval;timestamp;proc/s;cswch/s\nweb1;300;<A>;3;4\n" +
			"# hostname;interval;timestamp;CPU;%user;%system;%idle\nweb1;300;<A>;-1;40;5;55\nweb1;300;<B>;-1;50;8;42\n" +
			"# hostname;interval;timestamp;INTR;CPU*\nweb1;300;<A>;sum;1;2;3\n" +
			"# hostname;interval;timestamp;MHz\nweb1;300;<A>;2600\n# hostname;interval;timestamp;kbmemfree;%memused\nweb1;300;<A>;1;2",
		"esxtop": `"(PDH-CSV 4.0) (UTC)(0)","\\e\Group Cpu(1:idle)\% Used","\\e\Group Cpu(7:hostd.2099)\% Used","\\e\Group Cpu(9:web1)\% Used"` +
			"\n12/20/2026 00:00:00,700,1,90\n12/20/2026 00:05:00,700,1,116",
		"esxtop saved again": `\\E\GROUP CPU(9:web1)\% USED,(PDH-CSV 4.0)` + "\n%,\n90%,<A>\n116%,<B>",
		"Performance Monitor": `"(PDH-CSV 4.0) (UTC)(0)","\\web1\Memory\Available MBytes","\\web1\Processor(_Total)\% Processor Time"` +
			"\n12/20/2026 00:00:00.000,700,45\n12/20/2026 00:05:00.000,700,58",
		"Prometheus":         `{"data":{"result":[{"values":[[<X>,"0.9"],[<Y>,"1.16"]],"metric":{"instance":"hv1:9","job":"j","domain":"web1"}}]}}`,
		"CloudWatch":         `{"Datapoints":[{"Timestamp":"<A>","Average":45,"Maximum":99},{"Timestamp":"<B>","Average":58}],"Label":"CPUUtilization","Host":"web1"}`,
		"CloudWatch's lists": `{"MetricDataResults":[{"Id":"m1","Label":"web1","Timestamps":["<B>","<A>"],"Values":[1.16,0.9]}],"Messages":[]}`,
		"Zabbix":             `{"jsonrpc":"2.0","result":[{"itemid":"web1","clock":"<X>","value":"0.9","ns":"7"},{"itemid":"web1","clock":"<Y>","value":"1.16"}],"id":1}`,
		"sadf": `{"sysstat":{"hosts":[{"nodename":"web1","number-of-cpus":2,"file-date":"2026-12-20","statistics":[` +
			`{"timestamp":{"date":"2026-12-20","time":"00:00:00","utc":1},"cpu-load":[{"cpu":"all","user":40,"system":5,"idle":55}]},{},` +
			`{"timestamp":{"date":"2026-12-20","time":"00-05-00","utc":1},"cpu-load":[{"cpu":"all","user":50,"system":8,"idle":42}]}],"restarts":[]}]}}`,
		"InfluxDB 1": `{"results":[{"series":[{"name":"cpu","tags":{"host":"web1"},"columns":["time","mean"],"values":[["<A>",0.9],["<B>",1.16]]}]}]}`,
		"Graphite":   `[{"datapoints":[[0.9,<X>],[1.16,<Y>]],"target":"web1"}]`,
		"JSON lines": `{"time":<X>,"vm":"web1","cpu":0.9}` + "\n" + `{"time":<Y>,"vm":"web1","cpu":1.16}`,
	} {
		if got := readAll(fill(text), Options{Resource: CPU}); got != clean {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestOtherQuantitiesAreRefusedByName(t *testing.T) {
	for text, says := range map[string]string{
		"time,vm,cores\n" + strings.Repeat("<A>,web1,2\n", 20):                                   `column "cores" is a constant integer`,
		"time,vm,cpu count\n<A>,web1,2":                                                          `"cpu count" is a size`,
		"time,vm,mem_used_percent\n<A>,web1,2":                                                   `"mem_used_percent" is a memory metric`,
		"time,vm,what,value\n<A>,web1,mem.usage.average,2":                                       `"mem.usage.average" is a memory metric`,
		"time,vm,cpu steal\n<A>,web1,2":                                                          "time spent waiting",
		"time,vm,cpu idle\n<A>,web1,2":                                                           "use --unit percent",
		"time,vm,CPU temperature\n<A>,web1,2":                                                    "an unrelated metric",
		"Memory usage,,\nTime,web1,db1\n<A>,1,2":                                                 `"Memory usage" is a memory metric`,
		"web1: Available memory\n<A> <X> 1":                                                      `"Available memory" is a memory metric`,
		"web1: CPU system time\n<A> <X> 1":                                                       "a minor component",
		"time,vm,metric,value\n<A>,a,net.rx,1\n<A>,a,mem.used,1":                                 `none of the metrics "net.rx", "mem.used"`,
		"time,vm,state,cpu\n<A>,a,user,1\n<B>,a,user,1\n<A>,a,idle,0.2":                          `column "state" is "user" there and "idle" here`,
		`Time,"{instance=""a"",mode=""idle""}"` + "\n<A>,1":                                      "idle time, or derived from it",
		"vm,max,<X>,<Y>,1797725400\nweb1,2,0.9,1.16,2":                                           "one column per timestamp",
		"# hostname;interval;timestamp;CPU;%user;%idle[...]\na;5;<A>;0;1;99;1;2;98":              "without -h",
		"a\t5\t<A>\tall\t%user\t2.15\na\t5\t<A>\tall\t%idle\t97":                                 "`sadf -d",
		"cpu,mem\n0.5,2147483648\n0.7,2147483649":                                                "no timestamp column",
		"id,cpu\n1,0.5\n2,0.7":                                                                   "no timestamp column",
		"7,1\n3,2\n9,1\n4,1\n8,2":                                                                "no timestamp column",
		"┌──────┬─────┐\n│ time │ cpu │":                                                         "--output-format json",
		`{"data":{"result":[{"metric":{"vm":"a"},"value":[<X>,"1"]}]}}`:                          "instant query",
		`{"result":[{"metric":{"__name__":"cpu_seconds_total","vm":"a"},"values":[[<X>,"1"]]}]}`: "a counter",
	} {
		if got := readAll(fill(text), Options{Resource: CPU}); !strings.Contains(got, says) {
			t.Errorf("%q: %s, want %s", text, got, says)
		}
	}
}

func TestAFormulaWithIdleTimeIsNotTurnedAround(t *testing.T) {
	for _, header := range []string{"100 - idle (%)", "cpu non-idle (%)"} {
		if got := readAll(fill("time,vm,"+header+"\n<A>,web1,45\n<B>,web1,58"), Options{Resource: CPU}); got != clean {
			t.Errorf("%s: %s", header, got)
		}
	}
}

func TestLabelsOfIncusNameAVMAsIncusDoes(t *testing.T) {
	for project, want := range map[string]string{"shop": "shop_web", "default": "web"} {
		if name, _, _ := nameOfLabels(map[string]string{"project": project, "name": "web"}, ""); name != want {
			t.Errorf("%q, want %s", name, want)
		}
	}
}

// The Bitbrains trace gives a VM no cores before it is made, and that may be for longer than the head of a file.
func TestTheSizeOfAVMThatIsOffIsNoUse(t *testing.T) {
	for _, rowsOff := range []int{1, 2 * headLines} {
		text := "time;CPU cores;CPU usage [MHZ];CPU usage [%]\n"
		for i := range rowsOff {
			text += fmt.Sprintf("%d;0;0;0\n", 1797000000+300*i)
		}
		sum := 0.0
		_, err := Read(strings.NewReader(text+"1797724800;4;2400;30"), Options{Resource: CPU, Words: []string{"cores"}}, func(v Value) error {
			cores, err := v.In(OneCore, v.VCPUs)
			sum += cores
			return err
		})
		if err != nil || sum != 1.2 {
			t.Errorf("after %d rows of a VM that is off: %v cores, %v; want 1.2", rowsOff, sum, err)
		}
	}
}

func TestTheModesOfACPUAreNoVMs(t *testing.T) {
	for _, header := range []string{"Nice._avg (%),System._avg (%),User._avg (%),Idle._avg (%)", "nice,sys,usr,idle"} {
		text := "time," + header + "\n2026-12-19 23:55:00,0,0,0,0\n<A>,0,5,40,55\n<B>,0,8,92,0"
		if got, want := readAll(fill(text), Options{Resource: CPU}), " 26-12-20T00:00:00 0.9;  26-12-20T00:05:00 2"; got != want {
			t.Errorf("%s: %s, want %s", header, got, want)
		}
	}
}

func TestAMissingValueOfOneCPUIsNotZero(t *testing.T) {
	const whole = "<A>,web1,0,0.5\n<A>,web1,1,0.4\n<B>,web1,0,1\n<B>,web1,1,0.16\n"
	const before, after = "2026-12-19 23:55:00", "2026-12-20 00:10:00"
	for name, rows := range map[string]string{
		"empty":          before + ",web1,0,\n" + before + ",web1,1,1\n" + whole,
		"n/a":            whole + after + ",web1,0,1\n" + after + ",web1,1,n/a",
		"no row":         whole + after + ",web1,0,1",
		"all are empty":  whole + after + ",web1,0,\n" + after + ",web1,1,",
		"one is offline": whole + "<A>,web1,2,\n<B>,web1,2,",
		"read in turn":   "<A>.001,web1,0,0.5\n<A>.002,web1,1,0.4\n<B>.001,web1,0,1\n<B>.002,web1,1,0.16",
	} {
		if got := readAll(fill("time,vm,vcpu,cores\n"+rows), Options{Resource: CPU}); got != clean {
			t.Errorf("%s: %s", name, got)
		}
	}
	shares := "time,vm,vcpu,usage\n" + before + ",web1,0,\n" + before + ",web1,1,7%\n<A>,web1,0,90%\n<A>,web1,1,0%\n<B>,web1,0,16%\n<B>,web1,1,100%"
	if got := readAll(fill(shares), Options{Resource: CPU}); got != clean {
		t.Errorf("shares: %s", got)
	}
	notes, _ := Read(strings.NewReader(fill(shares)), Options{Resource: CPU}, func(Value) error { return nil })
	if !strings.Contains(fmt.Sprint(notes), "one of the VM's CPUs has no value: 1.") {
		t.Errorf("notes: %q", notes)
	}
	got := readAll(fill("time,vm,vcpu,cores\n<A>,web1,0,1\n<B>,web1,1,1"), Options{Resource: CPU})
	if !strings.Contains(got, "no timestamp has values for all CPUs") {
		t.Errorf("never together: %s", got)
	}
}

func TestACPUThatIsPluggedInCountsFromThen(t *testing.T) {
	text := "time,vm,vcpu,cores\n"
	for minute := range 10 {
		if text += fmt.Sprintf("2026-12-20 00:%02d:00,web1,0,0.5\n", minute); minute >= 5 {
			text += fmt.Sprintf("2026-12-20 00:%02d:00,web1,1,0.5\n", minute)
		}
	}
	if got := readAll(text, Options{Resource: CPU}); !strings.Contains(got, "00:01:00 0.5; web1 26-12-20T00:05:00 1;") {
		t.Error(got)
	}
}

func TestMeanIsPreferredToOtherStatistics(t *testing.T) {
	for _, other := range []string{"cpu_p99_cores", "cpuP95", "CPU 95th percentile", "cpu_median_cores", "cpu_stddev", "cpu_p99.9_cores"} {
		table := "time,vm," + other + ",cpu_cores\n2026-12-30 00:00,db,3.85,1.35\n2026-12-30 00:05,db,3.86,1.36\n"
		var last Value
		_, err := Read(strings.NewReader(table), Options{Resource: CPU}, func(v Value) error { last = v; return nil })
		if err != nil || last.Number != 1.36 {
			t.Errorf("beside %s: read %v: %v", other, last.Number, err)
		}
	}
}

func TestCPUModesAreNoVMs(t *testing.T) {
	const netdata = "time,guest_nice,guest,steal,softirq,irq,user,system,nice,iowait\n<A>,0,0,1,1,0,40,5,0,2\n<B>,0,0,1,1,0,50,8,0,2"
	for _, text := range []string{netdata, "time,usr,sys\n<A>,40,5\n<B>,50,8"} {
		for _, resource := range []Resource{CPU, AnyResource} {
			if got := readAll(fill(text), Options{Resource: resource}); !strings.Contains(got, "CPU modes of one machine") {
				t.Errorf("%q: %s", text, got)
			}
		}
	}
	for text, column := range map[string]string{
		netdata: "user",
		"time,user,system,nice,idle\n<A>,40,5,0,55\n<B>,50,8,0,42":  "",
		"time,user,system,nice,cpu %\n<A>,40,5,0,45\n<B>,50,8,0,58": "",
		"time,user,system,web1,db1\n<A>,1,1,1,1\n<B>,1,1,1,1":       "",
	} {
		if got := readAll(fill(text), Options{Resource: CPU, Column: column}); strings.Contains(got, "--column") {
			t.Errorf("%q: %s", text, got)
		}
	}
}

func TestZabbixItemWithNameAndKey(t *testing.T) {
	const rows = "hostname,itemname,itemkey,value,clock\nweb1,ITEM,45%,<X>\nweb1,ITEM,58%,<Y>\n"

	for item, isUse := range map[string]bool{
		"CPU utilization,system.cpu.util":            true,
		`CPU system time,"system.cpu.util[,system]"`: false,
	} {
		got := readAll(fill(strings.ReplaceAll(rows, "ITEM", item)), Options{Resource: CPU})
		if (got == clean) != isUse {
			t.Errorf("%s: %s", item, got)
		}
	}
}
