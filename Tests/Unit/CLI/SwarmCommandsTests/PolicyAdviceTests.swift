import AccessSchema
import Testing

@testable import StackClient
@testable import SwarmClient

@Suite struct PolicyAdviceTests {
    @Test func `The advice names an encrypted host name, and says what else to fill in`() {
        HiddenValues.hide(["decrypted.test", "/srv/decrypted"])
        let host = PolicyFinding(
            Subject: "web", Reason: "decrypted.test is not allowed", Option: "host", Value: "decrypted.test")
        let bind = PolicyFinding(Subject: "web", Reason: "a bind", Option: "bind", Value: "/srv/decrypted")
        func lines(_ findings: PolicyFinding...) -> [String] {
            PolicyVerdict(stack: "shop", findings: findings).lines.map(HiddenValues.masked)
        }
        let command = "swarmctl stack allow shop --http-host decrypted.test"
        #expect(
            lines(host) == [
                "! web: *** is not allowed", "    \(command)", "An administrator can allow this: \(command)",
            ])
        #expect(lines(bind).contains("Replace *** with the value in the encrypted file or the stored variable."))
        #expect(!lines(bind).joined().contains("/srv/decrypted"))
    }
}
