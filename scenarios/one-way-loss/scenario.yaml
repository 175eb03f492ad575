# yaml-language-server: $schema=../schema/scenario.v1.json
# Loses packets in one direction only, under load, and proves that partitions which keep a majority
# take writes all the while, within a bound, and that nothing acknowledged is lost.
apiVersion: scenario/v1
id: one-way-loss
title: Lose packets in one direction only, and go on writing
description: >-
  Three brokers with reliable topics under steady load. What is sent to one broker is lost, and what it sends arrives: that is
  the controller, whose port alone is closed the next time, and the leader of a topic. Then one follower does not hear the other.
  Each fault lasts longer than every lease. Two of three brokers reach each other in both directions throughout, so that every partition has to take writes again
  within the bound, without waiting for the end of the fault.
risk: disruptive
setups: [process, netns, container]
deadline: 5m
cluster: {brokers: 3, links: true}

params:
  topics: {type: int, default: 6, min: 3, max: 200, doc: "reliable topics under load"}
  rate: {type: int, default: 20, min: 5, max: 1000, doc: "records per second on each topic"}
  lasts: {type: duration, default: 8s, doc: "how long each fault lasts; every lease is shorter than 5s"}
  gap_max: {type: float, default: 5000, doc: "bound on the time that a partition acknowledges nothing while a send waits, ms"}
  heal_max: {type: float, default: 10000, doc: "bound on the time from the end of a fault until everything is in sync, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/lossy-, count: "${params.topics}"}}
  - {id: watched, title: Ask every broker who leads, epochs.watch: {topics: "${topics.kafka_names}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: See a baseline, load.wait: {acked: "${params.topics * params.rate}"}}

aspects:
  - id: towards-controller
    title: "Nothing reaches the controller, and what it sends arrives"
    steps:
      - {id: control_pick, title: Find the controller, broker.pick: {role: controller, topic: "${topics.names[0]}"}}
      - {id: control_cut, title: Lose everything that is sent to it, network.cut_off: {broker: "${control_pick.name}", direction: in}}
      - {id: control_lasts, title: Let the fault last, run.wait: "${params.lasts}"}
      - {id: control_made, title: Change the metadata meanwhile, topic.create: /default/made-meanwhile, otherwise: "a controller that hears no majority steps down, and another takes over: see the logs for terms"}
      - {id: control_heal, title: Let everything through again, network.heal: {}}
      - {id: control_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: control_after, title: Let the load go on, load.wait: "${params.topics * params.rate}"}
      - {id: control_during, title: Look at the load meanwhile, load.during: {step: control_cut, settle: 5s}}
      - {id: control_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: control_verify, title: Read everything and judge the history, load.verify: {gaps_from: control_pick}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: control_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: control_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: control_during.acked_after >= 1}
      - {id: known, title: a controller was cut, that: control_pick.node_id >= 1}
    criteria:
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: control_verify.produce_gap_ms < params.gap_max}
      - {id: whole, title: "until everything is in sync again, ms", that: control_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: control_epochs.conflicts == 0, detail: "${control_epochs.leaders} seen in ${control_epochs.views} answers; ${control_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: control_epochs.regressed == 0, detail: "${control_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: control_verify.acked_missing == 0, detail: "${control_verify.acked} acknowledged, ${control_verify.unknown} of unknown outcome, ${control_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: control_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: control_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: control_verify.violations == 0, detail: "${control_verify.first_violation}"}

  - id: controller-port
    title: "Nothing reaches the controller's port, as behind a closed firewall"
    steps:
      - {id: port_pick, title: Find the controller, broker.pick: {role: controller, topic: "${topics.names[0]}"}}
      - {id: port_cut, title: Close its port to the others, network.cut_off: {broker: "${port_pick.name}", direction: port}}
      - {id: port_lasts, title: Let the fault last, run.wait: "${params.lasts}"}
      - {id: port_made, title: Change the metadata meanwhile, topic.create: /default/made-behind-it, otherwise: "a controller that hears no majority steps down, and another takes over: see the logs for terms"}
      - {id: port_heal, title: Let everything through again, network.heal: {}}
      - {id: port_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: port_after, title: Let the load go on, load.wait: "${params.topics * params.rate}"}
      - {id: port_during, title: Look at the load meanwhile, load.during: {step: port_cut, settle: 5s}}
      - {id: port_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: port_verify, title: Read everything and judge the history, load.verify: {gaps_from: port_pick}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: port_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: port_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: port_during.acked_after >= 1}
      - {id: known, title: a controller was cut, that: port_pick.node_id >= 1}
    criteria:
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: port_verify.produce_gap_ms < params.gap_max}
      - {id: whole, title: "until everything is in sync again, ms", that: port_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: port_epochs.conflicts == 0, detail: "${port_epochs.leaders} seen in ${port_epochs.views} answers; ${port_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: port_epochs.regressed == 0, detail: "${port_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: port_verify.acked_missing == 0, detail: "${port_verify.acked} acknowledged, ${port_verify.unknown} of unknown outcome, ${port_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: port_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: port_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: port_verify.violations == 0, detail: "${port_verify.first_violation}"}

  - id: towards-leader
    title: "Nothing reaches the leader of a topic, and what it sends arrives"
    steps:
      - {id: lead_pick, title: Find a broker that is not the controller, broker.pick: {role: follower, topic: "${topics.names[0]}"}}
      - {id: lead_moved, title: Let it lead a topic, topic.move: {name: "${topics.names[0]}", to: "${lead_pick.node_id}"}}
      - {id: lead_cut, title: Lose everything that is sent to it, network.cut_off: {broker: "${lead_pick.name}", direction: in}}
      - {id: lead_lasts, title: Let the fault last, run.wait: "${params.lasts}"}
      - {id: lead_heal, title: Let everything through again, network.heal: {}}
      - {id: lead_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: lead_after, title: Let the load go on, load.wait: "${params.topics * params.rate}"}
      - {id: lead_during, title: Look at the load meanwhile, load.during: {step: lead_cut, settle: 5s}}
      - {id: lead_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: lead_verify, title: Read everything and judge the history, load.verify: {gaps_from: lead_pick}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: lead_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: lead_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: lead_during.acked_after >= 1}
      - {id: led, title: it led when it was cut, that: lead_moved.to - lead_pick.node_id == 0}
    criteria:
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: lead_verify.produce_gap_ms < params.gap_max}
      - {id: whole, title: "until everything is in sync again, ms", that: lead_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: lead_epochs.conflicts == 0, detail: "${lead_epochs.leaders} seen in ${lead_epochs.views} answers; ${lead_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: lead_epochs.regressed == 0, detail: "${lead_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: lead_verify.acked_missing == 0, detail: "${lead_verify.acked} acknowledged, ${lead_verify.unknown} of unknown outcome, ${lead_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: lead_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: lead_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: lead_verify.violations == 0, detail: "${lead_verify.first_violation}"}

  - id: between-followers
    title: "One follower does not hear the other, and is heard by it"
    steps:
      - {id: pair_first, title: Find the controller, broker.pick: {role: controller}}
      - {id: pair_moved, title: "Let it lead a topic, so that the others are followers", topic.move: {name: "${topics.names[0]}", to: "${pair_first.node_id}"}}
      - {id: pair_cut, title: Lose what one follower sends to the other, network.cut_off: {broker: "${pair_first.others[0]}", peer: "${pair_first.others[1]}", direction: out}}
      - {id: pair_lasts, title: Let the fault last, run.wait: "${params.lasts}"}
      - {id: pair_heal, title: Let everything through again, network.heal: {}}
      - {id: pair_whole, title: "Wait until everything is in sync, without a restart", cluster.in_sync: 20s}
      - {id: pair_after, title: Let the load go on, load.wait: "${params.topics * params.rate}"}
      - {id: pair_during, title: Look at the load meanwhile, load.during: {step: pair_cut, settle: 5s}}
      - {id: pair_epochs, title: Compare what the brokers said of leaders, epochs.check: {}}
      - {id: pair_verify, title: Read everything and judge the history, load.verify: {gaps_from: pair_first}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the fault, that: pair_during.acked_before >= params.rate}
      - {id: in_flight, title: sends overlapped the fault, that: pair_during.in_flight >= 1}
      - {id: went_on, title: sends went on after it, that: pair_during.acked_after >= 1}
      - {id: led, title: the third broker led when they were cut, that: pair_moved.to - pair_first.node_id == 0}
    criteria:
      - {id: gap, title: "longest time that a partition acknowledged nothing while a send waited, ms", that: pair_verify.produce_gap_ms < params.gap_max}
      - {id: whole, title: "until everything is in sync again, ms", that: pair_whole.took_ms < params.heal_max}
      - {id: leaders, title: leader epochs with two leaders, that: pair_epochs.conflicts == 0, detail: "${pair_epochs.leaders} seen in ${pair_epochs.views} answers; ${pair_epochs.first_fault}"}
      - {id: epochs_back, title: leader epochs that went back, that: pair_epochs.regressed == 0, detail: "${pair_epochs.first_fault}"}
      - {id: lost, title: acknowledged records lost, that: pair_verify.acked_missing == 0, detail: "${pair_verify.acked} acknowledged, ${pair_verify.unknown} of unknown outcome, ${pair_verify.offsets}"}
      - {id: duplicates, title: records twice in a log by the broker's fault, that: pair_verify.duplicates == 0}
      - {id: order, title: "breaks of order, acknowledgements of an old epoch included", that: pair_verify.order_breaks == 0}
      - {id: all, title: violations of any kind, that: pair_verify.violations == 0, detail: "${pair_verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}

always:
  - {id: healed, title: Let everything through again, network.heal: {}}
