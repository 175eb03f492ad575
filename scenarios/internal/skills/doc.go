// Package skills generates, checks and installs SKILL.md files.
//
// File map:
//
//	tree.go        the skills of a source tree: read, generate, check
//	coverage.go    a skill for each scenario, setup and client; links; names of MCP tools; by-hand blocks
//	blocks.go      the generated blocks of a scenario's skill
//	references.go  generated tables as files in references/; the bound on tokens
//	commands.go    commands in skills, against the command trees
//	front.go       front matter
//	install.go     skills install, links for agents
//	pages.go       what skills try types
//	step_tools.go  steps as the tools of agents
package skills
