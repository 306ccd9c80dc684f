import Primitives
import Testing

@Suite struct TimestampTests {
    @Test(
        arguments: [
            (784_111_777_999_999_999, "Sun, 06 Nov 1994 08:49:37 GMT"), (0, "Thu, 01 Jan 1970 00:00:00 GMT"),
            (-1, "Wed, 31 Dec 1969 23:59:59 GMT"), (951_827_696_123_456_789, "Tue, 29 Feb 2000 12:34:56 GMT"),
        ] as [(Int64, String)])
    func printsHTTPsDate(nanoseconds: Int64, text: String) {
        #expect(Timestamp(nanoseconds: nanoseconds).httpDate == text)
    }

    @Test(
        arguments: [
            (0, "1970-01-01T00:00:00.000000000Z"),
            (951_827_696_123_456_789, "2000-02-29T12:34:56.123456789Z"),
            (1_795_479_961_000_000_000, "2026-11-24T00:26:01.000000000Z"),
            (-1, "1969-12-31T23:59:59.999999999Z"),
        ] as [(Int64, String)])
    func printsAndReadsRFC3339(nanoseconds: Int64, text: String) {
        #expect(Timestamp(nanoseconds: nanoseconds).rfc3339 == text)
        #expect(Timestamp(rfc3339: text) == Timestamp(nanoseconds: nanoseconds))
    }

    @Test func readsZoneOffsets() {
        #expect(Timestamp(rfc3339: "1970-01-01T02:00:00.5+02:00")?.nanoseconds == 500_000_000)
    }

    @Test(arguments: ["", "1970-01-01", "1970-13-01T00:00:00Z", "1970-01-01T00:00:00", "1970-01-01T00:00:00Zx"])
    func refusesWhatIsNotRFC3339(text: String) {
        #expect(Timestamp(rfc3339: text) == nil)
    }

    /// Images from reproducible builds have a creation date in the year 1.
    @Test(arguments: ["0001-01-01T00:00:00Z", "9999-12-31T23:59:59Z", "1677-01-01T00:00:00Z", "2262-12-31T00:00:00Z"])
    func refusesYearsOutOfRange(text: String) {
        #expect(Timestamp(rfc3339: text) == nil)
    }

    @Test func arithmeticSaturatesOnOverflow() {
        let (late, early) = (Timestamp(nanoseconds: .max - 1), Timestamp(nanoseconds: .min + 1))
        #expect(late + .seconds(1) == Timestamp(nanoseconds: .max))
        #expect(early - .seconds(1) == Timestamp(nanoseconds: .min))
        #expect(late - early == .nanoseconds(Int64.max))
        #expect(early - late == .nanoseconds(Int64.min))
        #expect(Instant(nanoseconds: 1 << 62) + .seconds(Int64.max) == Instant(nanoseconds: UInt64(Int64.max)))
    }
}

@Suite struct IdentifierTests {
    private enum Thing {}

    @Test func textRoundTrips() {
        var random = SeededRandom(seed: 7)
        for _ in 0..<1000 {
            let id = Identifier<Thing>(using: &random)
            #expect(id.description.utf8.count == 25)
            #expect(Identifier<Thing>(id.description) == id)
        }
    }

    @Test func refusesWhatIsTooLargeOrMisspelt() {
        #expect(Identifier<Thing>(String(repeating: "z", count: 25)) == nil)
        #expect(Identifier<Thing>("abc") == nil)
        #expect(Identifier<Thing>(String(repeating: "-", count: 25)) == nil)
    }
}

@Suite struct AddressTests {
    @Test func readsAndPrints() {
        #expect(IPv4Address("10.0.0.255")?.description == "10.0.0.255")
        #expect(IPv4Network("10.1.2.3/8")?.description == "10.0.0.0/8")
        #expect(MACAddress("02:42:0a:00:00:05") == MACAddress(container: IPv4Address(10, 0, 0, 5)))
        #expect(MACAddress("02:42:0a:00:00:05")?.description == "02:42:0a:00:00:05")
    }

    @Test(arguments: ["10.0.0", "10.0.0.256", "10.0.0.01", "a.b.c.d", "1.2.3.4.5", "+1.2.3.4"])
    func refusesMalformedAddresses(text: String) {
        #expect(IPv4Address(text) == nil)
    }

    /// Includes the examples of RFC 5952.
    @Test(arguments: [
        ("::", "::"), ("0:0:0:0:0:0:0:1", "::1"), ("2001:DB8::0001", "2001:db8::1"),
        ("2001:db8:0:1:1:1:1:1", "2001:db8:0:1:1:1:1:1"), ("2001:0:0:1:0:0:0:1", "2001:0:0:1::1"),
        ("2001:db8:0:0:1:0:0:1", "2001:db8::1:0:0:1"), ("1:2:3:4:5:6:7::", "1:2:3:4:5:6:7:0"),
        ("::ffff:192.0.2.1", "::ffff:192.0.2.1"), ("64:ff9b::192.0.2.33", "64:ff9b::c000:221"),
    ])
    func readsAndPrintsIPv6(text: String, printed: String) throws {
        let address = try #require(IPv6Address(text))
        #expect(address.description == printed && IPv6Address(printed) == address)
    }

    @Test(arguments: [
        "", ":", ":::", "1:2", "1::2::3", "::12345", "+1::", "::g", "1:2:3:4:5:6:7:8:9", "1:2:3:4::5:6:7:8", "1.2.3.4",
        "::1.2.3.4:5", "1.2.3.4::", "fe80::1%eth0", "[::1]",
    ])
    func refusesMalformedIPv6(text: String) {
        #expect(IPv6Address(text) == nil)
    }

    @Test func hostsHaveTheSameNumberInBothSubnets() throws {
        let ipv6 = try #require(IPv6Network("fd00:1::7/64"))
        #expect(ipv6.description == "fd00:1::/64")
        let ipv4 = try #require(IPv4Network("10.1.2.128/25"))
        let subnet = try #require(DualSubnet(ipv4, ipv6))
        #expect(subnet.place(of: IPv4Address(10, 1, 2, 133)) == "fd00:1::5/64")
        #expect(subnet.ipv4(of: try #require(IPv6Address("fd00:1::5"))) == IPv4Address(10, 1, 2, 133))
        for other in ["fd00:1::80", "fd00:2::5", "fd00:1::1:0:5", "fd00:1::ffff:ffff", "::5"] {
            #expect(subnet.ipv4(of: try #require(IPv6Address(other))) == nil)
        }
        #expect(DualSubnet(subnet.ipv4, try #require(IPv6Network("fd00::/97"))) == nil)
    }

    @Test func networksKnowTheirBounds() throws {
        let network = try #require(IPv4Network("10.0.0.0/30"))
        #expect(network.contains(IPv4Address(10, 0, 0, 3)))
        #expect(!network.contains(IPv4Address(10, 0, 0, 4)))
        #expect(network.broadcast == IPv4Address(10, 0, 0, 3))
        #expect(network.overlaps(try #require(IPv4Network("10.0.0.0/8"))))
        let (large, small) = (try #require(IPv6Network("fd00::/16")), try #require(IPv6Network("fd00:1::/64")))
        #expect(large.overlaps(small) && small.overlaps(large))
        #expect(!small.overlaps(try #require(IPv6Network("fd00:2::/64"))))
    }
}

@Suite struct ByteCodingTests {
    @Test func readsWhatWasWritten() throws {
        var writer = ByteWriter()
        writer.write(UInt8(1))
        writer.write(UInt16(0x0203))
        writer.write(UInt32(0x0405_0607))
        writer.write(UInt64(8))
        writer.writePrefixed(string: "ü")
        var reader = ByteReader(writer.bytes)
        #expect(try reader.readUInt8() == 1)
        #expect(try reader.readUInt16() == 0x0203)
        #expect(try reader.readUInt32() == 0x0405_0607)
        #expect(try reader.readUInt64() == 8)
        #expect(try reader.readPrefixedString(maximum: 2) == "ü")
        #expect(reader.isAtEnd)
    }

    @Test func aLengthAboveTheLimitIsReportedWithItsOffset() {
        var reader = ByteReader([0, 0, 0, 9, 1])
        #expect(throws: DecodeError("length 9 above the limit of 8", offset: 0)) {
            try reader.readPrefixedBytes(maximum: 8)
        }
    }
}
