name: Ister scenarios
description: Test a Kafka program under faults, or run a repository's fault scenarios, on real brokers.
branding:
  icon: activity
  color: blue
inputs:
  test:
    description: Arguments of `ister test`, to run that in place of scenarios. Quotes group words; nothing is expanded.
    default: ""
  replay:
    description: Recorded failures to replay before the test, one file or pattern on each line.
    default: ""
  replay-times:
    description: Runs of each replay.
    default: "1"
  matrix:
    description: "true: run nothing; lint the repository's scenarios and set the output `matrix`."
    default: "false"
  scenario:
    description: >-
      Ids, files or directories of the scenarios to run, one on each line.
      Default is every scenario of the repository, on each of its setups.
    default: ""
  setup:
    description: Where the brokers run, such as process, or process,container. Default is the scenario's first.
    default: ""
  aspects:
    description: Aspects of the scenario to run, separated by spaces. Default is all.
    default: ""
  params:
    description: Parameters of the scenario, one name=value on each line.
    default: ""
  shard:
    description: The part of the suite to run, such as 2/4.
    default: ""
  fail-fast:
    description: "true: stop at the first run that does not pass."
    default: "false"
  seed:
    description: Seed of random choices; 0 picks one.
    default: "0"
  tries:
    description: How often to run at most while the verdict is inconclusive.
    default: "3"
  sudo:
    description: "true: run as root, for network namespaces and small disks."
    default: "false"
  ister-bin:
    description: An ister binary to use, in place of the one that `version` chooses.
    default: ""
  version:
    description: >-
      The release of ister to download, such as 1.2.0, or `source` to compile the action's own commit. Default is the
      ister on the PATH, else the newest release that the action's commit has, else `source`.
    default: ""
  working-directory:
    description: Directory in the repository to run in.
    default: .
outputs:
  matrix:
    description: With `matrix`, a job for each scenario and setup, for fromJSON.
    value: ${{ steps.run.outputs.matrix }}
  evidence:
    description: Directory of the runs, each with report.html and junit.xml, and a failed test with replay.yaml and known-failures.yaml.
    value: ${{ steps.prepare.outputs.evidence }}
runs:
  using: composite
  steps:
    - id: find
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        INPUT_ISTER_BIN: ${{ inputs.ister-bin }}
        INPUT_VERSION: ${{ inputs.version }}
      run: bash "$GITHUB_ACTION_PATH/scenarios/action.sh" find
    - if: steps.find.outputs.ister == ''
      uses: actions/setup-go@v6
      with:
        go-version: 1.27.x
        check-latest: true
        cache: false
    - id: prepare
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        ACTION_ISTER: ${{ steps.find.outputs.ister }}
      run: bash "$GITHUB_ACTION_PATH/scenarios/action.sh" prepare
    - id: run
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        ACTION_ISTER: ${{ steps.prepare.outputs.ister }}
        ACTION_EVIDENCE: ${{ steps.prepare.outputs.evidence }}
        INPUT_TEST: ${{ inputs.test }}
        INPUT_REPLAY: ${{ inputs.replay }}
        INPUT_REPLAY_TIMES: ${{ inputs.replay-times }}
        INPUT_MATRIX: ${{ inputs.matrix }}
        INPUT_SCENARIO: ${{ inputs.scenario }}
        INPUT_SETUP: ${{ inputs.setup }}
        INPUT_ASPECTS: ${{ inputs.aspects }}
        INPUT_PARAMS: ${{ inputs.params }}
        INPUT_SHARD: ${{ inputs.shard }}
        INPUT_FAIL_FAST: ${{ inputs.fail-fast }}
        INPUT_SEED: ${{ inputs.seed }}
        INPUT_TRIES: ${{ inputs.tries }}
        INPUT_SUDO: ${{ inputs.sudo }}
      # GitHub cancels a step by signalling only its shell, so the script has to be that process.
      run: exec bash "$GITHUB_ACTION_PATH/scenarios/action.sh" run
    - if: always() && steps.prepare.outcome == 'success' && inputs.matrix != 'true'
      shell: bash
      env:
        ACTION_ISTER: ${{ steps.prepare.outputs.ister }}
        ACTION_EVIDENCE: ${{ steps.prepare.outputs.evidence }}
        INPUT_SUDO: ${{ inputs.sudo }}
      run: bash "$GITHUB_ACTION_PATH/scenarios/action.sh" finish
    - if: always() && steps.prepare.outcome == 'success' && inputs.matrix != 'true'
      uses: actions/upload-artifact@v6
      with:
        name: ${{ steps.prepare.outputs.artifact }}
        path: ${{ steps.prepare.outputs.evidence }}
        if-no-files-found: ignore
