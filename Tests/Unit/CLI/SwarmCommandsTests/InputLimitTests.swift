import Testing

@testable import SwarmClient
@testable import SwarmCommands

/// Endless files are refused at a limit that the error names.
@Suite struct InputLimitTests {
    private func expectLimit(_ bytes: Int, _ body: () throws -> Void) {
        let failure = #expect(throws: CommandFailure.self) { try body() }
        #expect(failure?.message.contains("limit of \(bytes) bytes") == true, "\(String(describing: failure))")
    }

    @Test func keysAndCertificates() {
        let endless = "/dev/zero"
        expectLimit(ClientLimits.keyFileBytes) { _ = try BackupKey.read(endless) }
        expectLimit(ClientLimits.keyFileBytes) {
            _ = try ClientCertificates(authority: endless, certificate: endless, key: endless).tls()
        }
    }

    @Test func aFileThatNeedNotExist() throws {
        expectLimit(100) { _ = try InputFile.bytesIfReadable("/dev/zero", limit: 100) }
        #expect(try InputFile.bytesIfReadable("/dev/null/none", limit: 100) == nil)
    }
}
