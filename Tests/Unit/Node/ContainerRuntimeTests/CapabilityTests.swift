import ContainerRuntime
import LinuxSystem
import Primitives
import Testing

extension Capabilities {
    fileprivate static func named(_ names: String...) -> Capabilities {
        Capabilities(names.compactMap { Capabilities(name: $0) })
    }
}

@Suite struct CapabilityTests {
    private static let capabilityCases: [([String], [String], Capabilities)] = [
        ([], [], .containerDefault),
        (["ALL"], ["SYS_ADMIN"], .all.subtracting(.named("SYS_ADMIN"))),
        (["all", "SYS_ADMIN"], ["cap_sys_admin", "Net_Raw"], .all.subtracting(.named("SYS_ADMIN", "NET_RAW"))),
        (["CAP_NET_ADMIN", "chown"], ["all"], .named("NET_ADMIN", "CHOWN")),
        ([], ["ALL"], []),
        (["ALL"], ["ALL"], .all),
        (["NET_ADMIN"], ["CHOWN"], .containerDefault.subtracting(.named("CHOWN")).union(.named("NET_ADMIN"))),
        (["CHOWN"], ["CHOWN"], .containerDefault),
    ]

    @Test(arguments: capabilityCases)
    func capabilitiesAreAddedAndDroppedAsDockerDoes(
        added: [String], dropped: [String], expected: Capabilities
    ) throws {
        #expect(try Capabilities.forContainer(adding: added, dropping: dropped) == expected)
    }

    @Test func anUnknownCapabilityIsNamed() {
        let cases: [([String], [String])] = [(["ALL", "SYS_ADMN"], []), ([], ["ALL", "SYS_ADMN"])]
        for (added, dropped) in cases {
            let failure = #expect(throws: Failure.self) {
                try Capabilities.forContainer(adding: added, dropping: dropped)
            }
            #expect(failure?.message.contains("\"SYS_ADMN\" is not a Linux capability") == true)
        }
    }
}
