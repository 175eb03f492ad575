# yaml-language-server: $schema=../schema/scenario.v1.json
# Loses all brokers of a topic for ever, and has its standby in other racks take its place.
apiVersion: scenario/v1
id: standby-promote
title: Lose a topic for ever, and go on with its standby
description: >-
  Five brokers in two racks. A topic lives on the two brokers of one rack, and a standby follows it on the other three. While records
  are written the rack is lost with its disks. The standby is promoted: every record that had arrived is there at its offset, what had not
  is counted and named, and writers and a consumer group go on. Before that, a topic is moved as from another cluster: its standby reads
  it by Kafka's protocol, through the crash of a broker, and a planned promotion leaves no record and no position behind.
risk: destructive
setups: [process]
deadline: 6m
cluster: {brokers: 5}

params:
  partitions: {type: int, default: 6, min: 1, max: 200, doc: "partitions of the topic"}
  rate: {type: int, default: 500, min: 10, max: 10000, doc: "records per second"}

setup:
  - {id: racks, title: Put the brokers into two racks, cluster.racks: {racks: [east, east, east, west, west]}}
  - {id: cluster, title: Start 5 brokers, cluster.start: {}, otherwise: "all must be up: see their logs"}
  - id: source
    title: Create a topic in the west
    standby.source: {name: /default/orders, partitions: "${params.partitions}", brokers: ["${cluster.names[3]}", "${cluster.names[4]}"]}
  - {id: load, title: Start the load on it, load.start: {id: before, topics: ["${source.topic}"], rate: "${params.rate}"}}
  - {id: warm, title: Write records, load.wait: {load: "${load.id}", acked: "${params.rate * 2}"}}

aspects:
  - id: follow
    title: A standby follows it in the east
    steps:
      - {id: standby, title: Create the standby, standby.follow: {name: /default/orders-standby, source: "${source.topic}"}}
      - {id: group, title: Put a consumer group in the middle of each partition, groups.position: {group: readers, topics: ["${source.topic}"], commit: true}}
      - {id: more, title: Write more records, load.wait: {load: "${load.id}", more: "${params.rate * 2}"}}
      - {id: carried, title: Wait until the group is there in the standby, standby.status: {topic: "${standby.topic}", group: readers}, until: {that: position == group.sum, within: 30s}}
      - {id: early, title: Try to promote it beside its source, standby.promote: {name: /default/orders-standby, once: true}}
    criteria:
      - {id: apart, title: brokers with copies of both, that: standby.together == 0}
      - {id: refused, title: promotions beside a source that lives, that: early.refusals == 1}

  - id: move
    title: A topic is moved as from another cluster, and nothing is left behind
    steps:
      - id: old
        title: Create a topic on three brokers
        standby.source: {name: /default/legacy, partitions: "${params.partitions}", brokers: ["${cluster.names[0]}", "${cluster.names[1]}", "${cluster.names[2]}"]}
      - {id: old_load, title: Start a load on it, load.start: {id: legacy, topics: ["${old.topic}"], rate: "${params.rate}", consume: false}}
      - {id: new, title: Follow it by Kafka's protocol, standby.follow: {name: /default/moved, source: "${old.topic}", remote: true}}
      - {id: old_warm, title: Write records, load.wait: {load: "${old_load.id}", acked: "${params.rate * 2}"}}
      - {id: crashed, title: Kill a broker of the source, broker.kill: "${cluster.names[1]}"}
      - {id: restarted, title: Start it again, broker.restart: {broker: "${cluster.names[1]}", within: 30s}}
      - {id: old_more, title: Write more records, load.wait: {load: "${old_load.id}", more: "${params.rate}"}}
      - {id: hasty, title: Try to force it while records are written, standby.promote: {name: /default/moved, force: true, once: true}}
      - {id: old_stopped, title: Stop the producers, load.stop: {load: "${old_load.id}"}}
      - {id: old_group, title: Put a consumer group in the middle of each partition, groups.position: {group: movers, topics: ["${old.topic}"], commit: true}}
      - {id: spread, title: Wait until it lacks nothing, standby.status: {topic: "${new.topic}"}, until: {that: lacks == 0, within: 30s}}
      - {id: moved, title: Promote it, standby.promote: {name: /default/moved, force: true}, otherwise: "`ister admin topics standby` says what is lacking"}
      - {id: all, title: Compare it with what was acknowledged, standby.arrived: {topic: "${new.topic}", ends: "${moved.ends}", before: "${old_load.id}"}}
      - {id: new_group, title: Look where the consumer group is, groups.position: {group: movers, topics: ["${new.topic}"]}}
      - {id: healed, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
    guards:
      - {id: moved_records, title: records were moved, that: all.arrived >= params.rate * 3}
    criteria:
      - {id: hasty, title: forced promotions refused beside producers, that: hasty.refusals == 1}
      - {id: left, title: "records left behind, lost, doubled, or at another offset", that: all.missing + all.wrong == 0, detail: "${all.which}${all.first}"}
      - {id: positions, title: partitions in which the consumer group has a position, that: new_group.partitions == params.partitions, detail: "led by ${spread.leaders} brokers"}
      - {id: moved_group, title: how far the consumer group moved, that: new_group.sum - old_group.sum == 0}

  - id: promote
    title: The standby takes its place
    needs: [follow]
    steps:
      - {id: killed, title: Kill a broker of the topic, broker.kill: "${cluster.names[3]}"}
      - {id: killed_too, title: Kill the other, broker.kill: "${cluster.names[4]}"}
      - {id: wiped, title: Lose its disk, broker.wipe: {broker: "${cluster.names[3]}"}}
      - {id: wiped_too, title: Lose the other disk, broker.wipe: {broker: "${cluster.names[4]}"}}
      - {id: blind, title: Ask what the standby lacks, standby.status: {topic: "${standby.topic}"}}
      - {id: promoted, title: Promote the standby, standby.promote: {name: /default/orders-standby, load: "${load.id}", accept_data_loss: true}, otherwise: "`ister admin topics standby` says what is not known"}
      - {id: writers, title: Write to it, load.start: {id: after, topics: ["${standby.topic}"], rate: "${params.rate}", consume: false}}
      - {id: written, title: Write records, load.wait: {load: "${writers.id}", acked: "${params.rate * 2}"}}
      - {id: stopped, title: Stop writing, load.stop: {load: "${writers.id}"}}
      - {id: there, title: Compare it with what was acknowledged, standby.arrived: {topic: "${standby.topic}", ends: "${promoted.ends}", before: "${load.id}", after: "${writers.id}"}, otherwise: "keep the run's directory: a loss is a fault of the standby"}
      - {id: lost, title: See that only the lost topic is offline, cluster.status: {}, until: {that: offline == params.partitions, within: 30s}}
      - {id: position, title: Look where the consumer group is, groups.position: {group: readers, topics: ["${standby.topic}"]}}
    guards:
      - {id: records, title: records had arrived, that: there.arrived >= params.rate * 3}
    criteria:
      - {id: unknown, title: "what it lacks of a source that does not answer (-1: not known)", that: blind.lacks == -1}
      - {id: wrong, title: "records lost, doubled, or at another offset", that: there.wrong == 0, detail: "${there.first}"}
      - {id: missing, title: acknowledged records that had not arrived, that: there.missing <= params.rate, detail: "${there.which}"}
      - {id: written, title: records written since that are there, that: there.written >= params.rate * 2}
      - {id: group, title: how far the consumer group moved, that: position.sum - group.sum == 0, detail: "${position.partitions} partitions"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
