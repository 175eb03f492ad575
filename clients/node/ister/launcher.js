#!/usr/bin/env node
'use strict'
// The command `ister`. It runs the binary with the same arguments and streams, and ends as the binary does.

const { spawn } = require('node:child_process')
const fs = require('node:fs')
const os = require('node:os')
const process = require('node:process')

const { binaryPath } = require('./binary')

/** The exit status of a shell for a command that it cannot run. ister has no such status of its own. */
const CANNOT_RUN = 127

/** @param {unknown} error */
function fail(error) {
  process.stderr.write(`Error: cannot run ister: ${error instanceof Error ? error.message : error}\n`)
  process.exitCode = CANNOT_RUN
}

/**
 * Runs the binary as a child, and passes signals on to it.
 *
 * @param {string} binary
 * @param {string[]} args
 * @param {NodeJS.ProcessEnv} env
 */
function supervise(binary, args, env) {
  /** @type {NodeJS.Signals[]} */
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT']
  for (const signal of signals) {
    // On Windows the console tells the child of Ctrl-C, and kill() would end it before it has cleaned up.
    process.on(signal, () => process.platform === 'win32' || child.kill(signal))
  }
  const child = spawn(binary, args, { env, stdio: 'inherit' })
  child.on('error', fail)
  child.on('exit', (status, signal) => {
    process.exitCode = signal ? 128 + os.constants.signals[signal] : (status ?? CANNOT_RUN)
    if (signal && (signal === 'SIGKILL' || signals.includes(signal))) {
      process.removeAllListeners(signal)
      process.kill(process.pid, signal)
    }
  })
}

function main() {
  const binary = binaryPath()
  const args = process.argv.slice(2)
  // ISTER_BIN may name this very command, which would then start itself for ever.
  const { ISTER_BIN: override, ...env } = process.env
  // The binary can take this process's place. That aborts if it fails, so it is left to the packaged binary.
  if (!override && process.platform !== 'win32' && process.execve) {
    fs.accessSync(binary, fs.constants.X_OK)
    process.execve(binary, [binary, ...args], env)
  }
  supervise(binary, args, env)
}

try {
  main()
} catch (error) {
  fail(error)
}
