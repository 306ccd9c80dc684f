import LaunchProtocol
import Testing

@testable import ContainerInit

@Suite struct RestrictionTests {
    @Test func aSysctlNameBecomesAPath() {
        #expect(KernelParameter.path(of: "net.ipv4.ip_forward") == "net/ipv4/ip_forward")
        #expect(KernelParameter.path(of: "net.ipv4.conf.eth0/1.forwarding") == "net/ipv4/conf/eth0.1/forwarding")
    }

    @Test(arguments: ["net.//.kernel.core_pattern", "net..kernel", "net./.x", "", "net."])
    func aSysctlNameWithEmptyOrDotComponentsIsRejected(name: String) {
        #expect(KernelParameter.path(of: name) == nil)
    }
}
