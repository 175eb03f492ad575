package setups

// Ability names something that a step of a scenario may need of a setup. Before a
// run begins, what its steps need is compared with what the setup can.
type Ability string

// The abilities. Those of faults are the same words as the Fault.
const (
	AbilityAdd      Ability = "add"      // start one more broker
	AbilityJoin     Ability = "join"     // start a broker that joins by itself
	AbilityRacks    Ability = "racks"    // put brokers into racks
	AbilityStart    Ability = "start"    // start a broker again that was stopped or killed
	AbilityStop     Ability = "stop"     // end a broker in order
	AbilityKill     Ability = "kill"     // end a broker as a crash does
	AbilityPause    Ability = "pause"    // freeze and thaw a broker
	AbilityUpgrade  Ability = "upgrade"  // start a stopped broker with another binary
	AbilityMistake  Ability = "mistake"  // start a broker in a wrong way
	AbilityWipe     Ability = "wipe"     // delete the data of a broker that does not run
	AbilityAdmin    Ability = "admin"    // the cluster answers Ister's admin API
	AbilityScale    Ability = "scale"    // brokers are pods, of which somebody else keeps the wanted number
	AbilityGateways Ability = "gateways" // give brokers ports for the schema registry, HTTP and MQTT
	AbilityStore    Ability = "store"    // give brokers a remote store on this machine
	AbilityCutOff           = Ability(FaultCutOff)
	AbilitySlow             = Ability(FaultSlow)
	AbilityFillDisk         = Ability(FaultFillDisk)

	AbilityInspect     Ability = "inspect"     // run any command of `ister admin` that only reads
	AbilityAdminister  Ability = "administer"  // run any that changes the cluster, which has to be the run's own
	AbilitySettings    Ability = "settings"    // give brokers settings under Kafka's names
	AbilityFlags       Ability = "flags"       // give brokers flags of `ister broker`
	AbilityDamage      Ability = "damage"      // reach the files of a replica
	AbilityFreeze      Ability = "freeze"      // freeze and thaw a broker beside other steps
	AbilityConnections Ability = "connections" // take all Kafka connections of a broker
	AbilitySlowDisk    Ability = "slow_disk"   // delay the syncs of a broker
	AbilityBandwidth   Ability = "bandwidth"   // limit what each broker receives
	AbilityFollow      Ability = "follow"      // start and remove brokers as the cluster wants them
)

// Abilities lists every ability, with what it is as in "cannot ...".
var Abilities = []struct {
	Ability Ability
	What    string
}{
	{AbilityAdd, "add a broker"},
	{AbilityJoin, "have a broker join by itself"},
	{AbilityRacks, "put brokers into racks"},
	{AbilityStart, "start a broker again"},
	{AbilityStop, "stop a broker"},
	{AbilityKill, "kill a broker"},
	{AbilityPause, "pause a broker"},
	{AbilityUpgrade, "start a broker with another binary"},
	{AbilityMistake, "start a broker in a wrong way"},
	{AbilityWipe, "delete a broker's data"},
	{AbilityAdmin, "ask the admin API"},
	{AbilityScale, "change the wanted number of pods"},
	{AbilityGateways, "give brokers ports for the schema registry, HTTP or MQTT"},
	{AbilityStore, "give brokers a remote store"},
	{AbilityCutOff, "cut a broker off from the others"},
	{AbilitySlow, "slow the network between brokers down"},
	{AbilityFillDisk, "fill a broker's disk"},
	{AbilityInspect, "run admin commands that read"},
	{AbilityAdminister, "run admin commands that change the cluster"},
	{AbilitySettings, "change the settings of brokers"},
	{AbilityFlags, "give brokers flags"},
	{AbilityDamage, "damage the files of a replica"},
	{AbilityFreeze, "slow a broker down"},
	{AbilityConnections, "take all connections of a broker"},
	{AbilitySlowDisk, "slow a broker's disk down"},
	{AbilityBandwidth, "limit the link of each broker"},
	{AbilityFollow, "follow the wanted number of brokers"},
}

// What is the ability as in "cannot ...".
func (a Ability) What() string {
	for _, known := range Abilities {
		if known.Ability == a {
			return known.What
		}
	}
	return string(a)
}

// Limited is a Setup that says itself what its clusters can.
type Limited interface {
	// Cannot is nil when every cluster of the setup, as it is configured, has the
	// ability, and else why not and what to do instead. It asks nobody: the answer
	// is there before a cluster is.
	Cannot(Ability) *Refused
}

// Cannot asks a setup whether its clusters have an ability; nil: they have it. A
// setup that is not Limited starts brokers of its own, so it can do all that a
// Cluster promises; what only some clusters implement (another binary, faults of
// network and disk) has to be promised by a Limited one.
func Cannot(setup Setup, ability Ability) *Refused {
	if limited, ok := setup.(Limited); ok {
		return limited.Cannot(ability)
	}
	return StartsBrokers(setup.Name(), ability)
}

// StartsBrokers is Cannot of a setup that starts brokers of its own, and promises
// no more.
func StartsBrokers(name string, ability Ability) *Refused {
	switch ability {
	case AbilityAdd, AbilityStart, AbilityStop, AbilityKill, AbilityPause, AbilityAdmin,
		AbilityInspect, AbilityAdminister, AbilitySettings, AbilityFollow:
		return nil
	case AbilitySlowDisk:
		why := "a run delays the syncs only of brokers that are plain processes"
		return &Refused{Setup: name, What: ability.What(), Why: why, Remedy: "use the setup process"}
	case AbilityStore:
		why := "a run starts its store on this machine, for brokers that are plain processes"
		return &Refused{Setup: name, What: ability.What(), Why: why, Remedy: "use the setup process"}
	}
	return &Refused{Setup: name, What: ability.What(), Why: "it has no means to", Remedy: "use another setup"}
}
