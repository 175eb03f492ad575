package app

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/clientauth"
)

const (
	// diagnoseEvery is the pace of a diagnosis, which reads logs and the system's list of sockets.
	diagnoseEvery = 500 * time.Millisecond
	// diagnosedLines is how much of a log's end is searched. It covers a Java stack trace.
	diagnosedLines = 300
)

// What runtimes and Kafka clients write to a log.
var (
	portInUse = regexp.MustCompile(`(?i)address (already )?in use|EADDRINUSE|port \d+ (was |is )?already in use|` +
		`only one usage of each socket address`)
	portInLine       = regexp.MustCompile(`(?i)(?::|port:? |', )(\d{2,5})\b`)
	connectionFailed = regexp.MustCompile(`(?i)refused|could not be established|(unable|failed|couldn't|cannot) (to )?` +
		`(connect|resolve)|connect(ion)? (call )?(failed|error|timed? ?out)|no such host|ENOTFOUND|unreachable|` +
		`error 111|DNS (resolution|lookup) failed`)
	addressInLine = regexp.MustCompile(`([A-Za-z][\w.-]*|\d+\.\d+\.\d+\.\d+|\[[0-9a-f:]+\])(?::|', )(\d{1,5})\b`)
	sourceFile    = regexp.MustCompile(`\.(py|go|java|kt|scala|m?js|ts|rs|rb|cs|c|cc|cpp)$`)
	kafkaClient   = regexp.MustCompile(`(?i)rdkafka|kafkajs|aiokafka|sarama|bootstrap broker|node -1`)
	kafkaPort     = regexp.MustCompile(`^[1-4]?909[2-9]$`)
)

// diagnosis looks for the cause of a finding in what a program does beside the Kafka protocol. It never makes a finding
// of its own: a program that works may log what it likes.
type diagnosis struct {
	app   *App
	at    time.Time
	cause *finding // the latest that was found
}

// explain returns the cause of a finding in its place, or the finding with a hint. isFinal asks for a new look.
func (d *diagnosis) explain(found *finding, isFinal bool) *finding {
	if found == nil {
		return nil
	}
	if isFinal || found.certain || time.Since(d.at) > diagnoseEvery {
		d.cause, d.at = d.app.diagnose(found.about), time.Now()
	}
	switch cause := d.cause; {
	case cause == nil:
		return found
	case found.certain && cause.about == found.about:
		return &finding{about: found.about, what: found.what + ". " + cause.what, certain: true}
	case found.certain:
		return found
	case cause.certain || cause.suspicious:
		return cause
	}
	hinted := *found
	hinted.what += ". " + d.cause.what
	return &hinted
}

// diagnose returns the surest cause, and of equal ones that of the first copy, which may be nil.
func (a *App) diagnose(first *replica) (best *finding) {
	rank := func(f *finding) int { return map[bool]int{true: 2}[f.certain] + map[bool]int{true: 1}[f.suspicious] }
	for _, r := range a.copies {
		lines := r.log.lines()
		var log []string
		for _, line := range lines[max(0, len(lines)-diagnosedLines):] {
			log = append(log, line.Text)
		}
		for _, f := range []*finding{refusalOf(r), a.portClash(r, log), a.otherAddress(r, log)} {
			if f == nil {
				continue
			}
			f.about, f.what = r, r.name+" "+f.what
			if best == nil || rank(f) > rank(best) || r == first && best.about != first && rank(f) == rank(best) {
				best = f
			}
		}
	}
	return best
}

// refusalOf tells of a copy whose TLS or SASL settings are not those of its endpoint. Many a program exits for that,
// so the process before counts until the present one is served.
func refusalOf(r *replica) *finding {
	var refusal clientauth.Refusal
	for _, p := range r.recent() {
		if refusal = p.endpoint.Refusal(); refusal.Why != "" || len(p.endpoint.Status().Groups) > 0 {
			break
		}
	}
	if refusal.Why == "" {
		return nil
	}
	what := refusal.Why
	if flag := map[string]string{"tls": "--tls", "sasl": "--sasl MECHANISM"}[refusal.Setting]; flag != "" {
		what += ", or test it as it is with " + flag
	}
	return &finding{what: what, suspicious: refusal.IsCertain}
}

// portClash tells of a copy that cannot listen. That is certain if another copy holds the port and it keeps
// exiting. One exit may have another reason, in a program that can do without the port.
func (a *App) portClash(r *replica, log []string) *finding {
	i := slices.IndexFunc(log, portInUse.MatchString)
	if i < 0 {
		return nil
	}
	var named []string // The line may have no port, as in Python, and may have a time that looks like one.
	for _, match := range portInLine.FindAllStringSubmatch(log[i], -1) {
		if len(match[1]) > 2 {
			named = append(named, match[1])
		}
	}
	const remedy = "give each copy a free port of its own, as in --env PORT={{port}} or {{port}} in its arguments"
	futile, _ := r.exits()
	for _, other := range a.copies {
		p := other.process()
		if other == r || p == nil {
			continue
		}
		for _, s := range p.sockets() {
			port := strconv.Itoa(int(s.local.Port()))
			if s.remote.Port() == 0 && int(s.local.Port()) != other.port && (named == nil || slices.Contains(named, port)) {
				what := fmt.Sprintf("finds its port in use, and %s listens on port %s: %s", other.name, port, remedy)
				return &finding{what: what, certain: futile > 1}
			}
		}
	}
	return &finding{what: "finds its port in use: stop what listens there, or " + remedy}
}

// otherAddress tells of a copy that seeks Kafka elsewhere. If it has connected too, it may use two clusters on purpose.
func (a *App) otherAddress(r *replica, log []string) *finding {
	recent := r.recent()
	if len(recent) == 0 {
		return nil
	}
	hasConnected := slices.ContainsFunc(recent, func(p *process) bool { return p.endpoint.WasReached() })
	if !hasConnected && a.site.hadStranger.Load() {
		return &finding{what: "may be behind the connections to " + a.config.Listen + " that no copy's process owns, " +
			"as under sudo or docker run: use --copies 1, or --image"}
	}
	isOurs := func(port string) bool {
		return strings.HasSuffix(a.config.Listen, ":"+port) || a.proxy.HasOpened(port)
	}
	kafka, other := failedAddresses(log, isOurs)
	for _, s := range recent[0].sockets() {
		if port := strconv.Itoa(int(s.remote.Port())); kafkaPort.MatchString(port) && !isOurs(port) {
			kafka = cmp.Or(kafka, s.remote.String())
		}
	}
	switch {
	case kafka != "":
		return &finding{suspicious: !hasConnected && r.service.isConsumer, what: fmt.Sprintf("seeks Kafka at %s, which "+
			"is not the test's cluster: it must take the address from $%s (--bootstrap-env names another variable) or "+
			"from {{bootstrap}} in its arguments. If it cannot, give --listen %[1]s", excerpt(kafka), a.bootstrapVariable())}
	case other != "":
		return &finding{what: "logs that it cannot connect to " + excerpt(other)}
	}
	return nil
}

// failedAddresses returns the first addresses that a log says could not be reached: a broker's, and any.
func failedAddresses(log []string, isOurs func(port string) bool) (kafka, other string) {
	for _, line := range log {
		if !connectionFailed.MatchString(line) {
			continue
		}
		isBroker := kafkaClient.MatchString(line)
		for _, match := range addressInLine.FindAllStringSubmatch(line, -1) {
			host, port := match[1], match[2]
			if sourceFile.MatchString(host) || len(port) < 3 || isOurs(port) { // A time has two digits.
				continue
			}
			if other = cmp.Or(other, host+":"+port); kafkaPort.MatchString(port) || isBroker && len(port) > 3 {
				return host + ":" + port, other
			}
		}
	}
	return "", other
}
