package lifecycle

import (
	"fmt"
	"slices"
	"time"
)

// A mishap happens to a random host. Its function also does what the cluster then advises.
type mishap struct {
	name string
	play func(*player, *machine)
}

var mishaps = []mishap{
	{"agent crashes", (*player).crashAgent},
	{"migration network", (*player).addMigrationNetwork},
	{"renamed", (*player).renameHost},
	{"renumbered", (*player).renumberHost},
	{"new subnet", (*player).changeSubnet},
	{"reinstalled", (*player).reinstallHost},
	{"replaced while another host is down", (*player).replaceHost},
	{"cloned", (*player).cloneHost},
	{"revoked by mistake", (*player).revokeByMistake},
	{"certificate expires soon", (*player).ageCertificate},
	{"one certificate expired", func(p *player, m *machine) { p.expireCertificates(m) }},
	{"all certificates expired", func(p *player, _ *machine) { p.expireCertificates(p.Hosts...) }},
	{"CA rotated", func(p *player, _ *machine) { p.rotateCA() }},
	{"data lost after a rotation", (*player).loseData},
	{"port closed", (*player).closePort},
	{"history damaged", (*player).damageHistory},
	{"journal damaged", (*player).damageJournal},
	{"mode differs", (*player).changeMode},
}

func (p *player) drawNumber() int {
	p.lastNumber++
	return p.lastNumber
}

func (p *player) drawName() string { return fmt.Sprint("hv", p.drawNumber()) }

func (p *player) findOther(m *machine) *machine {
	return p.Hosts[(slices.Index(p.Hosts, m)+1)%len(p.Hosts)]
}

func (p *player) discardHost(m *machine) {
	p.noteOutage(m)
	m.Scrap()
	p.discarded = append(p.discarded, m)
}

// runWhileStopped runs a script between a stop and a start of the agent.
func (p *player) runWhileStopped(m *machine, script string) {
	p.noteOutage(m)
	m.Run("systemctl stop headroom; " + script + "; systemctl start headroom")
}

func (p *player) crashAgent(m *machine) {
	p.noteOutage(m)
	m.Run("systemctl kill headroom")
	p.awaitProblem("host_unreachable", m.Name).runOn(m, "systemctl start")
}

func (p *player) addMigrationNetwork(*machine) {
	p.noteOutage(p.Hosts...)
	for _, m := range p.Hosts {
		m.UseMigrationNetwork()
	}
}

func (p *player) renameHost(m *machine) {
	p.noteOutage(m)
	m.Rename(p.drawName())
	m.Run("systemctl restart headroom")
}

func (p *player) renumberHost(m *machine) {
	p.noteOutage(m)
	m.Run("systemctl kill headroom")
	m.Renumber(p.drawNumber())
	p.AwaitDown(m)
	p.expectFailure(m, "systemctl start headroom").joinAgain(m)
}

func (p *player) changeSubnet(m *machine) {
	p.noteOutage(p.Hosts...)
	p.MoveToOtherSubnet()
	p.AwaitWhole()
	p.expectFailure(p.Admin, "headroom renew").requireText("--host")
	p.Admin.Run("headroom renew --host " + m.Address() + ":7947")
}

func (p *player) reinstallHost(m *machine) {
	p.discardHost(m)
	p.Join(p.Install(m.Name, m.Number), "")
	p.awaitProblem("host_replaced", m.Name).runOn(p.Admin, "headroom revoke")
}

func (p *player) replaceHost(m *machine) {
	absent := p.findOther(m)
	p.discardHost(m)
	p.Join(p.Install(p.drawName(), m.Number), "")
	remedy := p.awaitProblem("host_unreachable", m.Name)
	p.noteOutage(absent)
	absent.Run("systemctl stop headroom")
	remedy.runOn(p.Admin, "headroom revoke")
	time.Sleep(keyChangeTime)
	absent.Run("systemctl start headroom")
}

func (p *player) cloneHost(m *machine) {
	clone := p.Install(p.drawName(), p.drawNumber())
	clone.CopyFrom(m)
	p.expectFailure(clone, "systemctl start headroom").requireText("`headroom join`")
	refusal, _ := p.TryJoin(clone, "")
	advice{p, refusal}.requireText("systemd-machine-id-setup")
	clone.RenewMachineID()
	p.Join(clone, "")
}

func (p *player) revokeByMistake(m *machine) {
	p.noteOutage(p.Hosts...) // it is a partition, so each side misses the other
	p.Admin.Run("headroom revoke " + m.Name)
	p.awaitProblem("host_locked_out", m.Name).joinAgain(m)
}

func (p *player) ageCertificate(m *machine) {
	p.noteOutage(m)
	m.SetExpiry(time.Now().Add(7 * 24 * time.Hour))
	p.awaitProblem("certificate_expiring", m.Name).runOn(p.Admin, "headroom renew")
}

func (p *player) expireCertificates(hosts ...*machine) {
	p.noteOutage(hosts...)
	var remedy advice
	for _, m := range hosts {
		m.SetExpiry(time.Now().Add(-time.Second))
		remedy = p.awaitProblem("certificate_expired", m.Name)
	}
	remedy.runOn(p.Admin, "headroom renew")
}

// keyChangeTime is how long the hosts take to use a new gossip key.
const keyChangeTime = 6 * time.Second

func (p *player) rotateCA() {
	p.Admin.Run("headroom rotate")
	time.Sleep(keyChangeTime)
}

func (p *player) loseData(m *machine) {
	p.rotateCA()
	p.runWhileStopped(m, "rm -r /var/lib/headroom/*")
	p.awaitProblem("host_locked_out", m.Name).joinAgain(m)
}

func (p *player) closePort(m *machine) {
	m.Run("iptables -A INPUT -p tcp --dport 7947 -j DROP")
	remedy := p.awaitProblem("connection_failed", m.Name)
	remedy.requireText("open that TCP port")
	m.Run("iptables -F")
	remedy.runOn(m, "headroom doctor")
}

func (p *player) damageHistory(m *machine) {
	p.runWhileStopped(m, "truncate -s 100 /var/lib/headroom/history/*.sst")
	remedy := p.awaitProblem("history_damaged", m.Name)
	m.Run("rm -r /var/lib/headroom/history.damaged")
	remedy.runOn(m, "systemctl restart")
}

func (p *player) damageJournal(m *machine) {
	p.runWhileStopped(m, "shred -n 0 -zx /var/lib/headroom/journal/MANIFEST")
	remedy := p.awaitProblem("journal_damaged", m.Name)
	p.findOther(m).Run("headroom pause")
	remedy.runOn(m, "headroom orphans")
	p.runWhileStopped(m, "mv -T --backup=numbered /var/lib/headroom/journal /var/lib/headroom/journal.damaged")
	p.findOther(m).Run("headroom resume")
}

func (p *player) changeMode(m *machine) {
	m.Run("headroom mode auto")
	p.awaitProblem("settings_differ", "").requireText("`headroom mode MODE`")
	p.Admin.Run("headroom cert operator ann --force; headroom mode advise")
}
