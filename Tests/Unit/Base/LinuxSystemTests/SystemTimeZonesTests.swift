import LinuxSystem
import Primitives
import Testing

@Suite struct SystemTimeZonesTests {
    @Test func installedTimeZonesAreLoaded() throws {
        #expect(SystemTimeZones.rules(of: "UTC") == .utc)
        try #require(File.exists("/usr/share/zoneinfo/Europe/Berlin"), "tzdata is not installed")
        let berlin = try #require(SystemTimeZones.rules(of: "Europe/Berlin"))
        #expect(berlin.offset(at: try #require(Timestamp(rfc3339: "2026-07-01T00:00:00Z"))) == 7200)
        #expect(berlin.offset(at: try #require(Timestamp(rfc3339: "2026-12-01T00:00:00Z"))) == 3600)
    }

    @Test(arguments: ["", "Europe", "Europe/Berlni", "../../etc/passwd", "/etc/localtime", "tzdata.zi"])
    func anInvalidTimeZoneNameIsRejected(name: String) { #expect(SystemTimeZones.rules(of: name) == nil) }
}
