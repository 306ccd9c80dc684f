import Testing

@testable import LocalContainers
@testable import NodeDaemon

@Suite struct ProcessTableTests {
    /// The output of ps for `swarmctl top web -o pid,user,args`.
    @Test func psOutputIsSplitIntoColumnsEvenWithALongUserName() throws {
        let text = """
                PID USER     COMMAND
                  7 root     sleep  10
                 12 systemd+ sh -c date
                 99 root     init
            """
        #expect(
            try ProcessTable.select(text, [7, 12]) == [
                ["PID", "USER", "COMMAND"], ["7", "root", "sleep  10"], ["12", "systemd+", "sh -c date"],
            ])
    }
}
