package definition

// The table follows libvirt's schema domain.rng. A test compares it with the one that is
// installed.

var domain = harmless("domain",
	harmless("name uuid hwuuid genid memory maxMemory currentMemory vcpu iothreads defaultiothread"),
	harmless("on_reboot on_poweroff on_crash on_lockfailure"),
	harmless("title description").with(text, freeText),
	ignored("metadata"),
	harmless("sysinfo",
		harmless("bios system baseBoard chassis oemStrings", harmless("entry").with(text, freeText)),
		harmless("entry").with("name text", freeText).with("file", claims(Input))),
	harmless("bootloader").with(text, claims(Input)),
	harmless("bootloader_args").with(text, bootloaderArguments),
	operatingSystem, processor, features, cpuTuning,
	harmless("clock", harmless("timer", harmless("catchup"))).with("timezone", freeText),
	harmless("throttlegroups", harmless("throttlegroup", diskLimits)),
	harmless("memoryBacking",
		harmless("hugepages", harmless("page")),
		harmless("nosharepages locked source access allocation discard")),
	harmless("vcpus", harmless("vcpu")),
	harmless("iothreadids", harmless("iothread", harmless("poll"))),
	harmless("blkiotune", harmless("weight"), harmless("device",
		harmless("path").with(text, claims(Input)),
		harmless("weight read_iops_sec write_iops_sec read_bytes_sec write_bytes_sec"))),
	harmless("memtune", harmless("hard_limit soft_limit min_guarantee swap_hard_limit")),
	harmless("numatune", harmless("memory memnode")), // the planner compares NUMA nodes
	harmless("resource", harmless("partition").with(text, freeText), harmless("fibrechannel")),
	harmless("pm", harmless("suspend-to-mem suspend-to-disk")),
	harmless("perf", harmless("event")),
	harmless("keywrap", harmless("cipher")),
	harmless("iommufd"), // it serves devices of the host, which never move
	never("idmap", isContainer),
	never("launchSecurity", "its memory is encrypted for this host's CPU"),
	securityLabel, devices).checked(checkDomain)

const isContainer = "it is a container"

var operatingSystem = harmless("os",
	harmless("type boot bootmenu smbios bios"),
	harmless("firmware", harmless("feature")),
	harmless("kernel initrd shim dtb root").with(text, claims(Input)),
	harmless("cmdline").with(text, freeText),
	harmless("loader").with(text, loaderPath),
	harmless("nvram", storageSource(variablesPath)).with(text, variablesPath).with("template", claims(Firmware)),
	harmless("varstore").with("path", variablesPath).with("template", claims(Firmware)),
	harmless("acpi", harmless("table").with(text, claims(Input))),
	never("init initarg initenv initdir inituser initgroup", isContainer))

// processor is compared with the destination's by its libvirt.
var processor = harmless("cpu",
	harmless("model vendor topology feature cache maxphysaddr"),
	harmless("numa",
		harmless("cell", harmless("distances", harmless("sibling")), harmless("cache", harmless("size line"))),
		harmless("interconnects", harmless("latency bandwidth")))).checked(checkClock)

var features = harmless("features",
	harmless("pae apic acpi hap viridian privnet pvspinlock pmu vmport gic ioapic vmcoreinfo htm nested-hv msrs"),
	harmless("ccf-assist cfpc sbbc ibs async-teardown ras ps2 aia virtualization"),
	harmless("hyperv",
		harmless("relaxed vapic spinlocks vpindex runtime synic reset frequencies reenlightenment ipi evmcs avic"),
		harmless("emsr_bitmap xmm_input"),
		harmless("vendor_id").with("value", freeText),
		harmless("stimer tlbflush", harmless("direct extended"))).checked(checkHyperV),
	harmless("kvm", harmless("hidden hint-dedicated poll-control pv-ipi dirty-ring")),
	harmless("xen", harmless("e820_host passthrough")),
	harmless("smm", harmless("tseg")),
	harmless("hpt", harmless("maxpagesize")),
	harmless("tcg", harmless("tb-cache")),
	never("capabilities", isContainer))

// cpuTuning has the pinned CPUs, which the planner compares.
var cpuTuning = harmless("cputune",
	harmless("shares global_period global_quota period quota emulator_period emulator_quota"),
	harmless("iothread_period iothread_quota vcpupin emulatorpin iothreadpin vcpusched iothreadsched emulatorsched"),
	harmless("cachetune memorytune energytune", harmless("cache node monitor")))

var securityLabel = harmless("seclabel", harmless("label imagelabel baselabel")).checked(checkSecurityLabel)

var devices = harmless("devices",
	harmless("emulator").with(text, claims(Emulator)),
	disk, networkInterface, graphics,
	device("controller",
		harmless("master model pcihole64 serial"),
		harmless("target", harmless("node")),
		harmless("driver", ioThreads)).checked(checkController),
	harmless("lease", harmless("lockspace key"), harmless("target").with("path", claims(Input))),
	device("input", harmless("driver"), hostDevice("source", "it has an input device of the host")),
	device("sound", harmless("audio codec driver")),
	harmless("audio", harmless("input output", harmless("settings")).with("dev", slashedPath)).
		with("path", claims(Output)).with("runtimeDir", claims(Input)),
	device("video", harmless("driver"),
		harmless("model", harmless("resolution"), harmless("acceleration"))).checked(checkVideo),
	port("serial parallel console channel redirdev"),
	port("smartcard", ignored("certificate database")).checked(checkSmartCard),
	harmless("redirfilter", harmless("usbdev")),
	device("rng", harmless("driver rate"), port("backend").with(text, randomSource)),
	device("tpm", harmless("backend",
		never("device", "it has the TPM of the host"),
		harmless("encryption").with("secret", claims(Secret)),
		harmless("active_pcr_banks", harmless("sha1 sha256 sha384 sha512")),
		harmless("source").with("path", claims(Output)),
		harmless("profile")).checked(checkTPM)),
	device("memory", harmless("uuid driver"),
		harmless("source", harmless("pagesize nodemask alignsize pmem"), harmless("path").with(text, claims(Input))),
		harmless("target", harmless("size node block requested current readonly address"),
			harmless("label", harmless("size")))).checked(checkMemory),
	device("memballoon", harmless("stats driver")),
	device("iommu", harmless("driver", harmless("granule"))),
	device("vsock", harmless("driver"), harmless("cid").checked(checkContextID)),
	device("pstore", harmless("size"), harmless("path").with(text, claims(Output))),
	device("hub watchdog nvram panic"),
	never("crypto", "QEMU cannot migrate its device for cryptography"),
	hostDevice("hostdev", "it has a device of the host"),
	ignored("filesystem").checked(checkFileSystem),
	hostDevice("shmem", "it shares memory with another program of the host"))

// device returns harmless elements that also have what every device may have.
func device(names string, children ...element) element {
	return harmless(names, append(children, harmless("alias acpi boot"), guestAddress)...)
}

var (
	guestAddress = harmless("address", harmless("zpci"))
	ioThreads    = harmless("iothreads", harmless("iothread", harmless("queue")))
	secret       = harmless("secret").with("usage", freeText).checked(checkSecret)
	login        = harmless("auth", secret).with("username", freeText)
	encryption   = harmless("encryption", secret, harmless("cipher ivgen"))
	diskLimits   = harmless(`total_bytes_sec read_bytes_sec write_bytes_sec total_iops_sec read_iops_sec write_iops_sec
		total_bytes_sec_max read_bytes_sec_max write_bytes_sec_max total_iops_sec_max read_iops_sec_max
		write_iops_sec_max size_iops_sec group_name total_bytes_sec_max_length read_bytes_sec_max_length
		write_bytes_sec_max_length total_iops_sec_max_length read_iops_sec_max_length write_iops_sec_max_length`)
)

var disk = device("disk",
	diskSource, backingStore, login, encryption,
	harmless("target backenddomain readonly shareable geometry blockio wwn"),
	harmless("serial vendor product").with(text, freeText),
	harmless("driver", ioThreads,
		harmless("metadata_cache", harmless("max_size")),
		harmless("statistics", harmless("statistic"), harmless("latency-histogram", harmless("bin")))),
	harmless("mirror", imageFormat, diskSource, backingStore).with("file", claims(Disk)), // the VM is busy meanwhile
	harmless("throttlefilters", harmless("throttlefilter")),
	harmless("iotune", diskLimits),
	neverLive("transient", "libvirt migrates no VM with a transient disk"),
	never("privateData", isStatus)).checked(checkDisk)

const isStatus = "its description has libvirt's private data"

var (
	imageFormat  = harmless("format", harmless("metadata_cache", harmless("max_size")))
	backingStore = harmless("backingStore", imageFormat, diskSource).nesting().checked(checkBackingStore)
	diskSource   = storageSource(claims(Disk), harmless("dataStore", imageFormat, storageSource(claims(Input))))
)

// storageSource returns the element that says where an image is. path is the rule for its file.
func storageSource(path valueRule, more ...element) element {
	return harmless("source", append(more, login, encryption, securityLabel, guestAddress,
		harmless("slices", harmless("slice")),
		harmless("reconnect snapshot readahead timeout ssl"),
		harmless("initiator", harmless("iqn")),
		harmless("cookies", harmless("cookie").with(text, freeText)),
		harmless("host").with("socket", claims(Input)),
		harmless("config").with("file", claims(Input)),
		harmless("knownHosts").with("path", claims(Input)),
		harmless("identity").with("keyfile agentsock", claims(Input)),
		harmless("reservations", harmless("source", harmless("reconnect")).with("path", claims(Input))),
		never("dataStore", "the data of its UEFI variables, or of an image's data, is in a further file"),
		never("privateData", isStatus))...).
		with("file dev dir name", path).with("query", freeText).
		with("fdgroup", blocks("a program of the host has opened an image for it"))
}

// networkInterface leaves its network to the driver, which proves it at both hosts.
var networkInterface = device("interface",
	harmless("source", harmless("ip route reconnect local vendor product address")),
	harmless("link mtu target guest mac ip route backenddomain model port teaming"),
	harmless("virtualport", harmless("parameters")),
	harmless("coalesce", harmless("rx", harmless("frames"))),
	harmless("portForward", harmless("range")),
	harmless("script downscript").with("path", slashedPath),
	harmless("backend").with("tap vhost", tapDevice).with("logFile", claims(Output)),
	harmless("driver", harmless("host guest")),
	harmless("filterref", harmless("parameter").with("value", freeText)).with("filter", claims(Filter)),
	harmless("tune", harmless("sndbuf")),
	harmless("rom").with("file", claims(Firmware)),
	harmless("bandwidth", harmless("inbound outbound")),
	harmless("vlan", harmless("tag"))).checked(checkInterface)

var graphics = harmless("graphics",
	harmless("gl audio channel image jpeg zlib playback streaming clipboard mouse filetransfer"),
	harmless("listen").with("socket", claims(Output)).with("network", claims(Network)),
).with("passwd username", freeText).with("socket", claims(Output)).checked(checkGraphics)

// port returns devices that exchange bytes with something of the host.
func port(names string, more ...element) element {
	return device(names, append(more,
		harmless("source", harmless("reconnect clipboard mouse"), securityLabel).with("path", portPath),
		harmless("protocol"),
		harmless("log").with("file", logPath),
		harmless("target", harmless("model")))...).with("tty", terminalPath).checked(checkPort)
}
