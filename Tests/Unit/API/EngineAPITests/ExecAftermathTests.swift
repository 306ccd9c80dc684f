import Testing

@testable import ContainerAPI
@testable import EnginePorts

@Suite struct ExecAftermathTests {
    @Test func aClientThatWasBehindGetsAnotherInterval() {
        var aftermath = ExecAftermath()
        let verdicts = [true, true, false, false].map { aftermath.check(isClientBehind: $0) }
        #expect(verdicts == [.wait, .wait, .wait, .idle])
    }

    @Test(arguments: [(1, false, false), (1 << 20, false, true), (1 << 20, true, false)])
    func onlyMuchOutputWithoutInputIsCut(bytes: Int, hasInput: Bool, isCut: Bool) {
        var aftermath = ExecAftermath()
        for number in 1...EngineLimits.lateOutputChecks {
            aftermath.onOutput(bytes: bytes)
            if hasInput { aftermath.onInput() }
            let verdict = aftermath.check(isClientBehind: false)
            #expect(verdict == (isCut && number == EngineLimits.lateOutputChecks ? .endless : .wait))
        }
    }
}
