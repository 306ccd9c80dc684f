import StackClient
import SwarmClient

extension EngineClient {
    /// Starts the deployment, which continues if the stream's reader goes away.
    ///
    /// - Returns: ``DashboardLine``s with its output. The last line is a problem or `{"done":true}`.
    /// - Throws: ``CommandFailure`` unless the draft and the stack are as they were in the preview.
    func deploy(_ draft: StackDraft) async throws -> AsyncThrowingStream<[UInt8], any Error> {
        // A slow reader loses old lines, never the outcome.
        let (lines, continuation) = AsyncThrowingStream.makeStream(
            of: [UInt8].self, bufferingPolicy: .bufferingNewest(DashboardLimits.pieces))
        let output = CommandOutput { text in
            for line in text.split(separator: "\n") {
                continuation.yield(with: Result { try DashboardLine(text: String(line)).bytes })
            }
        }
        let deployment = try await confirmedDeployment(of: draft, output: output)
        // The task is never cancelled. It ends anyway, because the deployment's waits have a timeout.
        Task {
            do {
                if let failure = await deployment.run().failure { throw failure }
                continuation.yield(Array("{\"done\":true}\n".utf8))
            } catch {
                continuation.yield(
                    with: Result { try DashboardLine(problem: CommandFailure.pageText(of: error)).bytes })
            }
            continuation.finish()
        }
        return lines
    }
}
