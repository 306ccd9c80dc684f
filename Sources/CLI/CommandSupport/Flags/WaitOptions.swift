package import ArgumentParser
import DockerSchema
import Primitives
package import StackClient
import SwarmClient

/// Whether and how long a command waits.
package struct WaitOptions: ParsableArguments {
    @Flag(name: .shortAndLong, help: "Exit immediately instead of waiting for the result")
    package var detach = false

    @Option(
        help: ArgumentHelp(
            "Stop waiting after this time, plus a canary's, and exit with 3 (default: 5m, 0 for no limit)",
            valueName: "duration"))
    package var timeout: String?

    @Flag(name: .shortAndLong, help: "Suppress progress output")
    package var quiet = false

    package init() {}

    /// Rejects an invalid `--timeout` before anything is changed.
    package func validate() throws { _ = try limit() }

    package func value() throws -> Waiting { Waiting(limit: try limit(), detach: detach, quiet: quiet) }

    package func limit() throws -> Duration? { try FlagValue.waitLimit(timeout) }
}
