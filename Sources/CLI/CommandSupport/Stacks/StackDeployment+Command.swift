import ArgumentParser
import DockerSchema
package import StackClient

extension StackDeployment {
    /// - Parameter hint: ends the message after Ctrl-C.
    package func runInterruptibly(adding hint: String? = nil, _ run: () async -> DeploymentOutcome) async throws {
        let (notes, recorder) = (notes, recorder)
        let interruption = await CommandInterruption(
            farewell: { notes.cancel(await recorder.interrupt()) }, { notes.text + (hint.map { "\n" + $0 } ?? "") })
        defer { interruption.end() }
        if let failure = await run().failure { throw failure }
    }
}

extension ImageResolution: ExpressibleByArgument {}
