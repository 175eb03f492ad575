//go:build browser

package console

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/client"
)

// awkwardTexts are all different, and all text.
var awkwardTexts = []string{
	"user-1", "user-1 ", " user-1", "user-1  ", "user-1\n", "user-1\r\n", "user-1\u200b", "user\u200d-1",
	"a b", "a  b", "a\tb", "a\nb", "a\u00a0b", "caf\u00e9", "cafe\u0301", "invoice\u202egpj.exe",
	"می\u200cروم", "👩\u200d💻", "\U0001faff",
}

// looksOf is a function of JavaScript. It gives what an element draws: its text without the spaces that a reader would
// miss and without characters of no width, and the signs that stand for those.
const looksOf = `(e) => {
	const draw = (n) => n.nodeType === Node.TEXT_NODE ? n.data
		: n.dataset.sign ? "[" + getComputedStyle(n, "::before").content + "]"
		: [...n.childNodes].map(draw).join("") + (n.dataset.note ? getComputedStyle(n, "::after").content : "");
	const indented = draw(e).replace(/\n( *)/g, (_, spaces) => "[indented by " + spaces.length + "]");
	return indented.normalize().replace(/\p{Default_Ignorable_Code_Point}/gu, "").replace(/\s+/g, " ").trim();
}`

// seeDistinct waits for so many elements, which must all look different.
func (p *person) seeDistinct(selector string, n int) {
	p.t.Helper()
	p.waitFor(fmt.Sprint(n, " different ", selector),
		fmt.Sprintf(`new Set([...document.querySelectorAll(%q)].map(%s)).size === %d`, selector, looksOf, n))
}

func TestAwkwardNamesAndRecordsCanBeToldApart(t *testing.T) {
	p, admin, _ := openConsole(t)
	producer := producerOf(t, admin, 1, 1)
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", LeaderEpoch: -1})
	for _, text := range awkwardTexts {
		check(t, producer.ProduceSync(t.Context(), kgo.KeyStringRecord(text, text)).FirstErr())
		check(t, kadm.NewClient(producer).CommitAllOffsets(t.Context(), text, offsets))
	}
	p.follow("#/groups")
	p.seeDistinct("td:first-child", len(awkwardTexts))
	p.isIntact()
	p.picture("awkward-groups")
	p.follow("#/topics/orders")
	p.seeDistinct("td[data-column=key]", len(awkwardTexts))
	p.lacks("hexadecimal")
	for _, text := range awkwardTexts {
		p.waitFor("a copy of "+quote(text), `[...document.querySelectorAll("td[data-column=value]")].some(
			(cell) => cell.textContent === `+quote(text)+`)`)
	}
	p.picture("awkward-records")

	long := strings.Repeat("0123456789", 2000) + "the end"
	check(t, producer.ProduceSync(t.Context(), &kgo.Record{
		Key: []byte{0, 0xff, 0x10}, Value: []byte(long), Headers: []kgo.RecordHeader{{Key: "שם", Value: []byte("123")}},
	}).FirstErr())
	for _, search := range []string{"00ff10", "שם=123"} {
		p.follow("#/topics/orders")
		p.write("search", search)
		p.click("Show")
		p.seeRecords(1)
	}
	p.waitFor("the name to the left of the value", `(([name, value]) => name.offsetLeft < value.offsetLeft)(
		document.querySelectorAll("td[data-column=headers] bdi"))`)
	p.lacks("the end\n")
	p.click("Show all")
	p.see(long)
	p.click("Close")

	p.follow("#/topics/orders")
	p.write("from", "8")
	p.click("Show")
	p.seeRecords(len(awkwardTexts) + 1 - 8)
	p.resize(390, 800)
	p.waitFor("keys and values in the window", `[...document.querySelectorAll("section td")].every(
		(cell) => cell.getBoundingClientRect().right <= innerWidth)`)
	p.browser.Evaluate(`document.querySelector(".records").scrollIntoView(), true`, new(bool))
	p.picture("phone-records")
}

// produceAt writes a record with any timestamp to orders. A kgo.Record cannot have one after the year 2262.
func produceAt(t *testing.T, producer *kgo.Client, timestamp int64) {
	t.Helper()
	record := kmsg.Record{Value: []byte("v")}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	batch := kmsg.RecordBatch{
		Magic: 2, FirstTimestamp: timestamp, MaxTimestamp: timestamp, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: record.AppendTo(nil),
	}
	const afterLength, afterCRC = 12, 21
	raw := batch.AppendTo(nil)
	batch.Length = int32(len(raw) - afterLength)
	batch.CRC = int32(crc32.Checksum(raw[afterCRC:], crc32.MakeTable(crc32.Castagnoli)))
	topics, err := kadm.NewClient(producer).ListTopics(t.Context(), "orders")
	check(t, err)
	request := kmsg.NewPtrProduceRequest()
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: "orders", TopicID: topics["orders"].ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}},
	}}
	response, err := request.RequestWith(t.Context(), producer)
	check(t, err)
	check(t, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}

func TestATimestampInMicrosecondsIsMarked(t *testing.T) {
	p, admin, shell := openConsole(t)
	producer := producerOf(t, admin, 1, 1)
	shell("ister admin topics alter orders --config message.timestamp.after.max.ms=9223372036854775807")
	at := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	produceAt(t, producer, at.UnixMicro())
	p.follow("#/topics/orders")
	p.see("2026-01-31T12:00:00Z")
	p.see("seems to be in microseconds")
	shell(`ister consume orders --until-end -o json | grep '"time":"2026-01-31T12:00:00Z","time_note":".*microseconds'
		ister consume orders --until-end --format '%d{strftime[%Y]}\n' >out 2>err
		grep -x 2026 out; grep microseconds err`)
}

// The texts are drawn from a few letters and from what takes no room, or only room.
func TestNoTwoTextsLookTheSame(t *testing.T) {
	p, _, _ := openConsole(t)
	alphabet := []rune("ab   \t\n\r\u00a0\u00ad\u200b\u200c\u200d\u2003\u2028\u202e\u3164\ufe0f\ufeff\U000e0041")
	random := rand.New(rand.NewPCG(1, 0))
	var quoted []string
	for range 5000 {
		text := make([]rune, 1+random.IntN(4))
		for i := range text {
			text[i] = alphabet[random.IntN(len(alphabet))]
		}
		quoted = append(quoted, quote(string(text)))
	}
	var alike []string
	p.browser.Evaluate(fmt.Sprintf(`import("/ui/dom.js").then(({ exact }) => {
		const texts = [...new Set([%s])];
		const shown = texts.map(exact);
		document.body.append(...shown);
		const looks = shown.map(%s);
		return texts.filter((text, i) => looks.indexOf(looks[i]) !== i || shown[i].textContent !== text);
	})`, strings.Join(quoted, ","), looksOf), &alike)
	if len(alike) > 0 {
		t.Errorf("%d texts look like another, such as %+q", len(alike), alike[:min(len(alike), 10)])
	}
}

// New users and subjects cannot have such names, but a backup or an import may bring them.
func TestStoredNamesWithATrailingSpaceStayUsable(t *testing.T) {
	p, admin, shell := openConsole(t)
	registry := admin.Schemas()
	shell(`ister admin users create 'bob ' --no-password; ister admin users alter 'bob ' --new-password`)
	shell(`echo '"int"' | ister admin schemas register a-value -
		ister admin schemas export old.json
		ister admin schemas delete a-value; ister admin schemas delete a-value --permanent
		sed 's/"a-value"/"a-value "/' old.json >new.json
		ister admin schemas import new.json`)
	_, err := registry.Register(t.Context(), "a-value ", client.Schema{Text: `"long"`}, false)
	check(t, err)

	p.follow("#/users")
	p.clickInRow("bob ", "Delete")
	p.click("Delete it")
	p.see("There are no users.")
	p.expect(`/ui/schemas\?subject=.* 404`) // A page may be read again after its subject is deleted.
	p.follow("#/schemas")
	p.clickInRow("a-value ", "")
	p.click("Delete subject")
	p.click("Delete it")
	p.see("There are no subjects.")
}
