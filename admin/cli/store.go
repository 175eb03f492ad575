package cli

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// addStore adds the lines of `cluster status` about the remote store, if there is one.
func (f *fields) addStore(s *adminv1.RemoteStore) {
	if s == nil {
		return
	}
	state := lower(s.GetState())
	switch s.GetState() {
	case adminv1.RemoteStore_STATE_UNSPECIFIED:
		state = "unknown"
	case adminv1.RemoteStore_AWAY, adminv1.RemoteStore_REFUSED:
		state += fmt.Sprintf(" for %s: %s", time.Duration(s.GetFailingSeconds())*time.Second, s.GetProblem())
	}
	if n := int(s.GetDamagedPartitions()); n > 0 {
		state += "; damaged in " + plural.Count(n, "partition")
	}
	f.add("Remote Store", s.GetLocation())
	f.add("Store State", state)
	f.add("Stored", fmt.Sprintf("%s of %s; %s on this node wait for upload", size(s.GetStoredBytes()),
		plural.Count(s.GetTieredTopics(), "topic"), size(s.GetPendingBytes())))
}

// addStoreCheck adds the line of a drain certificate about the remote store, if it has one.
func (f *fields) addStoreCheck(c *adminv1.StoreCheck) {
	partitions := plural.Count(c.GetPartitions(), "partition")
	switch c.GetVerdict() {
	case adminv1.StoreCheck_COMPLETE:
		f.add("  Store", fmt.Sprintf("complete: %s of %s", size(c.GetBytes()), partitions))
	case adminv1.StoreCheck_DAMAGED:
		f.add("  Store", "damaged: "+c.GetMessage())
	case adminv1.StoreCheck_UNCHECKED:
		f.add("  Store", fmt.Sprintf("unchecked (%d of %s done): %s", c.GetChecked(), partitions, c.GetMessage()))
	}
}

// besideStored continues a number of bytes to copy.
func besideStored(bytes int64) string {
	if bytes == 0 {
		return ""
	}
	return fmt.Sprintf("; %s stay in the remote store", size(bytes))
}

// printCopySize says what it takes to make the replicas of a broker anew.
func printCopySize(w io.Writer, id int32, c *adminv1.CopySize) {
	if c.GetBytesStored() > 0 {
		_, _ = fmt.Fprintf(w, "To copy for broker %d: %s%s.\n", id,
			knownSize(c.GetBytesToCopy()), besideStored(c.GetBytesStored()))
	}
}

// printStoredLogs shows where the records of a tiered topic lie.
func printStoredLogs(w io.Writer, partitions []*adminv1.Partition) {
	if len(partitions) == 0 || partitions[0].GetStored() == nil {
		return
	}
	t := newTable("PARTITION", "STORED OFFSETS", "STORED BYTES", "LOCAL START", "LOCAL BYTES", "TO UPLOAD")
	for _, p := range partitions {
		s, offsets := p.GetStored(), "-"
		if s.GetStartOffset() < s.GetEndOffset() {
			offsets = fmt.Sprintf("%d to %d", s.GetStartOffset(), s.GetEndOffset()-1)
		}
		t.row(number(p.GetIndex()), offsets, size(s.GetBytes()), knownNumber(s.GetLocalStartOffset()),
			knownSize(p.GetBytes()), knownSize(s.GetPendingBytes()))
	}
	_, _ = fmt.Fprintln(w)
	t.print(w)
}

// warnOfUntiering says which records may go, if a change switches tiering off and would be accepted.
func (c *call) warnOfUntiering(in ops.AlterTopicInput) {
	if !in.NamesTiering() {
		return
	}
	in.DryRun = true
	after, err := ops.AlterTopic.Call(c.context, c.Client, in)
	if err != nil || after.GetTopic().GetConfig()[ops.TieringSetting] == "true" {
		return
	}
	before, err := ops.DescribeTopic.Call(c.context, c.Client, ops.TopicInput{Name: in.Name})
	ranges := ops.StoredOffsets(before.GetTopic())
	if err != nil {
		ranges = append(ranges, fmt.Sprintf("not known, since the topic could not be described: %v", err))
	}
	if len(ranges) > 0 {
		_, _ = fmt.Fprintf(c.stderr, "Warning: Switching tiered storage off deletes the records of %s in the remote "+
			"store.\nOnly those that every replica has on disk stay. These offsets may go for ever:\n  %s\n",
			after.GetTopic().GetName(), strings.Join(ranges, "\n  "))
	}
}

// absoluteLocation makes a directory absolute, since the brokers have other working directories.
func absoluteLocation(location string) (string, error) {
	if location == "" || strings.Contains(location, ":") || strings.HasPrefix(location, "s3/") {
		return location, nil
	}
	return filepath.Abs(location)
}
