# A loop and a when that have nothing to clear up.
apiVersion: scenario/v1
topics: {orders: {partitions: 1}}
steps:
  - {broker.stop: follower, for: 100ms}
  - {id: left, admin: cluster operations list --live}
  - each: '${filter(left.json.operations, .kind == "UNLOAD")}'
    steps: [{admin: "cluster operations cancel ${item.id}"}]
  - {broker.restart: b1, when: 'left.json.operations[0].kind == "UNLOAD"'}
