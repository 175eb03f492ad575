# yaml-language-server: $schema=../schema/scenario.v1.json
# Runs a compressed day, and judges the policy that sizes the cluster for it.
apiVersion: scenario/v1
id: follow-the-load
title: Follow a day's load with the number of brokers that the cluster wants
description: >-
  Three brokers, each on a limited link, get a wave of load that rises to four times its start and falls again. Brokers
  are started and removed as the controller wants them, with default settings but for the hold time. No window may miss
  the objective, nothing may be lost, and the broker time must be close to that of an oracle, which has the fewest
  brokers that keep the target at each moment.
risk: destructive
setups: [process]
deadline: 30m
cluster: {brokers: 3}

params:
  day: {type: string, default: wave, enum: [wave, step], doc: "a wave of 1 to 4, or a sudden step to twice the load"}
  by: {type: string, default: wanted, enum: [wanted, hpa], doc: "the controller's number, or the HPA's formula"}
  hold: {type: duration, default: 10s, doc: "the brokers' --scale-down-after, and the HPA's stabilization window"}
  calm: {type: duration, default: 60s, doc: "how long the load stays at its start, at its peak, and at its end"}
  ramp: {type: duration, default: 175s, doc: "how long the wave rises, and falls; about five lead times"}
  link: {type: int, default: 2000000, min: 500000, max: 50000000, doc: "bytes a second of each broker, each way"}
  peak: {type: float, default: 3.2, doc: "the wave's peak, in links; a broker at the target carries 0.6"}
  before_step: {type: float, default: 1.52, doc: "the load before the step, in links"}
  topics: {type: int, default: 60, min: 12, max: 240, doc: "topics, each with one partition"}
  p99_ms: {type: float, default: 1000, doc: "highest p99 of a window, from when a record was due"}

setup:
  - cluster.bandwidth: {bytes_per_second: "${params.link}", duplex: true}
    id: links
    title: Limit the link of every broker
  - cluster.start: {brokers: 3, settings: {scale-down-after: "${params.hold}"}}
    id: cluster
    title: Start the brokers
    timeout: 3m

aspects:
  - id: day
    title: The cluster follows its load
    steps:
      # With this retention, the wave's lead time is about a fifth of its ramp. The step begins at twice the load.
      - topic.create:
          name: /default/day-
          count: ${params.topics}
          config: {retention.ms: '${params.day == "wave" ? "30000" : "20000"}'}
          segment_bytes: 262144
        id: day_topics
        title: Create the topics
      # Each record of 10,000 bytes crosses three links in each direction: to two followers, and to the consumer.
      - load.start:
          id: day
          topics: ${day_topics.kafka_names}
          size: 10000
          producers: 3
          rate:
            - at: ${params.calm}
              rate: '${(params.day == "wave" ? params.peak / 4 : params.before_step) * params.link / 30000 / params.topics}'
            - at: '${params.day == "wave" ? params.calm + params.ramp : params.calm}'
              rate: '${(params.day == "wave" ? params.peak : 2 * params.before_step) * params.link / 30000 / params.topics}'
            - at: ${params.calm + params.ramp + params.calm}
              rate: '${(params.day == "wave" ? params.peak : 2 * params.before_step) * params.link / 30000 / params.topics}'
            - at: ${params.calm + params.ramp + params.calm + params.ramp}
              rate: ${params.peak / 4 * params.link / 30000 / params.topics}
        id: day_load
        title: Offer the day's load
      - cluster.follow:
          min: 3
          max: 12
          by: ${params.by}
          stabilization_window: ${params.hold}
          lasts: '${params.calm + params.calm + params.calm + (params.day == "wave" ? params.ramp + params.ramp : params.calm)}'
        id: followed
        title: Start and remove brokers as they are wanted
        timeout: 25m
      # The first whole number above the doubled load over the target is the oracle's.
      - cluster.status: {}
        id: answered
        title: See how soon the step was answered
        when: params.day == "step"
        expect:
          - followed.highest_wanted == int(2 * params.before_step / 0.6) + 1
          - duration(string(followed.highest_wanted_ms) + "ms") <= params.calm + 15s
      - load.objective:
          load: day
          window: 5s
          p99_ms: ${params.p99_ms}
          lag_ms: 5000
          rate_share: 0.99
          broker_rate: ${0.6 * params.link / 30000}
          brokers_min: 3
        id: objective
        title: Judge each window of the day
      - {id: day_stop, title: Wait for the producers' answers, load.stop: {load: day}}
      # The peak once more, on links that do not bound it, shows what the machine can carry.
      - cluster.bandwidth: {bytes_per_second: "${4 * params.link}", duplex: true}
        id: wide
        title: Widen the links
      - {id: day_verify, title: Read the topics and judge their history, load.verify: {load: day}, timeout: 5m}
      - {id: probe_topics, title: Create topics for a probe, topic.create: {name: /default/probe-, count: 12}}
      - load.start:
          id: probe
          topics: ${probe_topics.kafka_names}
          size: 10000
          producers: 3
          rate: ${max(params.peak, 2 * params.before_step) * params.link / 30000 / 12}
        id: probe_load
        title: Offer the peak on the wide links
      - {id: probing, title: Let it run, run.wait: 10s}
      - load.objective: {load: probe, window: 5s, p99_ms: "${params.p99_ms}", rate_share: 0.99}
        id: machine
        title: See whether the machine carries it
      - {id: probe_stop, title: Stop the probe, load.stop: {load: probe}}
      - {id: probe_verify, title: Judge its history, load.verify: {load: probe}}
    guards:
      - id: carried
        title: seconds in which this machine did not carry the peak on wide links
        that: machine.missed_seconds == 0
        detail: ${machine.first_miss}
    criteria:
      - id: missed
        title: seconds that missed the objective
        that: 'objective.missed_seconds <= (params.day == "wave" ? 0 : 30 + followed.first_rise_lead_time_ms / 1000)'
        timed: true
        detail: the first lead time was ${followed.first_rise_lead_time_ms} ms, the worst p99 ${objective.worst_p99_ms} ms. ${objective.first_miss}
      - id: broker_time
        title: broker time, as a multiple of the oracle's
        that: objective.broker_seconds / objective.oracle_broker_seconds <= 1.25
        timed: true
        detail: ${objective.broker_seconds} s for ${objective.oracle_broker_seconds} s; ${followed.peak_brokers} at the peak
      - {id: turns, title: changes of direction, that: followed.direction_changes <= 1, timed: true}
      - {id: errors, title: records that were not acknowledged, that: day_verify.sent - day_verify.acked == 0}
      - {id: lost, title: acknowledged records lost, that: day_verify.acked_missing + probe_verify.acked_missing == 0}
      - id: all
        title: violations of any kind
        that: day_verify.violations + probe_verify.violations == 0
        detail: ${day_verify.first_violation}${probe_verify.first_violation}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
