<?xml version="1.0" encoding="UTF-8"?>
<testsuites tests="5" failures="1" errors="3" time="12.345">
  <testsuite name="sample/process" tests="5" failures="1" errors="3" time="12.345" timestamp="2026-12-02T00:00:00Z">
    <properties>
      <property name="run_id" value="20261202-000000-sample"></property>
      <property name="seed" value="7"></property>
      <property name="verdict" value="fail"></property>
      <property name="repro" value="scenario run sample --seed 7"></property>
    </properties>
    <testcase classname="sample.one" name="cv: coefficient of variation of leaders" time="0">
      <system-out>observed 0.2357, want &lt; 0.25&#xA;leaders: b1 4, b2 3, b3 3, b4 2</system-out>
    </testcase>
    <testcase classname="sample.two" name="gap: longest produce gap, ms, in the whole of the very long second aspect" time="0">
      <failure type="criterion" message="longest produce gap, ms, in the whole of the very long second aspect: got 3120.4, expected less than 2000">evidence: runs/x/events.ndjson&#xA;repro: scenario run sample --seed 7</failure>
      <system-out>observed 3120.4, want &lt; 2000</system-out>
    </testcase>
    <testcase classname="sample.two" name="lost: acknowledged records | lost" time="0">
      <error type="not evaluated" message="a value that this criterion needs was never computed">evidence: runs/x/events.ndjson&#xA;repro: scenario run sample --seed 7</error>
      <system-out>observed no value, want == 0&#xA;verify has no value: its step did not run</system-out>
    </testcase>
    <testcase classname="sample.one" name="guard in_flight: sends were in flight" time="0.000">
      <error type="inconclusive" message="guard: sends were in flight: got 0, expected at least 1: the run did not test what it was meant to">evidence: &#xA;repro: scenario run sample --seed 7</error>
    </testcase>
    <testcase classname="sample.two" name="step verify" time="60.000">
      <error type="step" message="read of load steady: 3 partitions are not read to their high watermark: context deadline exceeded (the step&#39;s timeout of 1m0s has passed)">read of load steady: 3 partitions are not read to their high watermark: context deadline exceeded (the step&#39;s timeout of 1m0s has passed)&#xA;evidence: runs/20261202-000000-sample&#xA;repro: scenario run sample --seed 7</error>
    </testcase>
  </testsuite>
</testsuites>
