package load

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// producerSetting is a setting that Java and librdkafka have under one name, and franz-go as an option. Its bounds are
// what all three take.
type producerSetting struct {
	least, most int64
	option      func(c *Config, value int64) kgo.Opt
}

func milliseconds(option func(time.Duration) kgo.ProducerOpt) func(*Config, int64) kgo.Opt {
	return func(_ *Config, ms int64) kgo.Opt { return option(time.Duration(ms) * time.Millisecond) }
}

var producerSettings = map[string]producerSetting{
	"linger.ms":           {0, 60_000, milliseconds(kgo.ProducerLinger)},
	"request.timeout.ms":  {100, 900_000, milliseconds(kgo.ProduceRequestTimeout)},
	"delivery.timeout.ms": {1000, 86_400_000, milliseconds(kgo.RecordDeliveryTimeout)},
	"batch.size":          {1024, 16 << 20, (*Config).batchOption},
}

// batchOption bounds batches, but leaves room for the largest record: Java sends such a record in a batch of its own,
// and franz-go would refuse it.
func (c *Config) batchOption(bytes int64) kgo.Opt {
	largest := 0
	if c.Large > 0 || c.stores() {
		largest = largeSize
	}
	for _, shape := range c.Shapes {
		largest = max(largest, slices.Max(shape.Sizes))
	}
	return kgo.ProducerBatchMaxBytes(int32(max(bytes, int64(largest+batchOverhead))))
}

// ParseSetting reads a setting of a load's producer, as Config.Settings has it.
func ParseSetting(name, text string) (int64, error) {
	setting, exists := producerSettings[name]
	if !exists {
		return 0, fmt.Errorf("a load's producer has no setting %q: expected one of %s", name,
			strings.Join(slices.Sorted(maps.Keys(producerSettings)), ", "))
	}
	if text == "" { // Only a run knows it.
		return setting.least, nil
	}
	value, err := userinput.Int(text)
	if err != nil || value < setting.least || value > setting.most {
		return 0, fmt.Errorf("got %s: %s, expected a whole number from %d to %d", name, text,
			setting.least, setting.most)
	}
	return value, nil
}

func (c *Config) settingOptions() (options []kgo.Opt) {
	for name, value := range c.Settings {
		options = append(options, producerSettings[name].option(c, value))
	}
	return options
}

func (c *Config) settingTexts() map[string]string {
	texts := map[string]string{}
	for name, value := range c.Settings {
		texts[name] = strconv.FormatInt(value, 10)
	}
	return texts
}
