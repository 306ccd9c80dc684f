import Primitives
import Testing

@testable import WorkerNode

@Suite struct ManagerContactTests {
    @Test func `An outage is shown while it lasts, and its beginning and end are logged once`() {
        func time(_ seconds: Int) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }
        let (contact, managers) = (ManagerContact(now: time(0)), ["192.0.2.1:2377"])
        #expect(contact.onAssignments(now: time(1)) == nil && contact.warning(now: time(60)) == nil)
        #expect(contact.onSessionEnd(managers: managers, now: time(60)) == nil && contact.warning(now: time(61)) == nil)
        #expect(
            contact.onSessionEnd(managers: managers, now: time(66))?.contains("6 s (it asks 192.0.2.1:2377)") == true)
        #expect(contact.onSessionEnd(managers: managers, now: time(70)) == nil)
        #expect(contact.warning(now: time(90))?.contains("no leading manager for 30 s") == true)
        #expect(contact.onAssignments(now: time(100)) == "this node has a manager again, after 40 s")
        #expect(contact.warning(now: time(101)) == nil && contact.onAssignments(now: time(101)) == nil)
    }
}
