import ClusterModel
import ClusterWire
import Crypto
import Primitives
import SwiftASN1
import Testing
import X509

import struct Foundation.Date

@Suite struct RootRotationTests {
    private var random = SeededRandom(seed: 7)
    private let now = Timestamp(nanoseconds: 1_800_000_000_000_000_000)
    private let cluster = ClusterID(value: 5)

    private func founded() throws -> Authority {
        let root = try CertificateAuthority(generatingFor: cluster, at: now)
        return Authority(rootCertificate: try root.certificatePEM(), signingKey: try root.keyPEM())
    }

    /// Returns credentials issued by this authority, for a manager by default.
    private func member(_ authority: Authority, role: NodeRole = .manager) throws -> Credentials {
        let joiner = try JoinerCredentials(at: now)
        let cluster = Cluster(
            id: cluster, authority: authority, addressPools: [])
        let identity = PeerIdentity(node: NodeID(value: 9), role: role, cluster: self.cluster)
        return try Credentials(
            certificatePEM: cluster.issue(joiner.certificate.publicKey, to: identity, at: now).pem(),
            keyPEM: joiner.keyPEM(), rootsPEM: authority.trusted)
    }

    /// Whether `a` accepts `b` in a handshake.
    private func accepts(_ a: Credentials, _ b: Credentials) async -> Bool {
        await PeerVerification.members(roots: a.roots, cluster: cluster)
            .refusal(of: b.certificate, rest: b.roots + b.intermediates, at: now) == nil
    }

    @Test func nodesAcceptEachOtherAcrossTwoUnfinishedRotations() async throws {
        let first = try founded()
        let second = try await first.rotated(for: cluster, at: now)
        let third = try await second.rotated(for: cluster, at: now)
        let (old, middle, new) = (try member(first), try member(second), try member(third))
        #expect(second.isRotating && third.earlier.count == 2)
        for (a, b) in [(old, middle), (old, new), (middle, new), (old, old), (new, new)] {
            #expect(await accepts(a, b))
            #expect(await accepts(b, a))
        }
        #expect(try new.info().issuerPublicKey == third.issuer().issuerPublicKey)
        #expect(try old.info().issuerPublicKey != third.issuer().issuerPublicKey)
        #expect(try new.info().trustDigest == third.trustDigest)
    }

    @Test func theOldRootIsNotTrustedAfterTheRotationCompletes() async throws {
        let first = try founded()
        let settled = try await first.rotated(for: cluster, at: now).settled()
        #expect(!settled.isRotating && settled.trusted.count == 1)
        let (old, new) = (try member(first), try member(settled))
        #expect(await !accepts(new, old))
        #expect(await !accepts(old, new))
        #expect(try new.info().trustDigest == settled.trustDigest)
    }

    @Test func aWarningBegins90DaysBeforeTheRootExpires() throws {
        let credentials = try member(try founded())
        let end = try #require(credentials.rootEnd)
        #expect(credentials.rootWarning(at: now) == nil)
        #expect(credentials.rootWarning(at: end - .seconds(91 * 86_400)) == nil)
        let warning = try #require(credentials.rootWarning(at: end - .seconds(89 * 86_400)))
        #expect(warning.contains(end.rfc3339) && warning.contains("swarmctl ca rotate"))
    }

    /// With a token printed before the rotation, a joining node trusts managers of either root.
    @Test func aTokenOfTheEarlierRootTrustsManagersOfBothRoots() async throws {
        let first = try founded()
        let second = try await first.rotated(for: cluster, at: now)
        let digest = try Certificate(pemEncoded: second.commonRoot).tokenDigest()
        #expect(try digest == Certificate(pemEncoded: first.rootCertificate).tokenDigest())
        for authority in [first, second] {
            let manager = try member(authority)
            let refusal = await PeerVerification.managerUnder(rootDigest: digest).refusal(
                of: manager.certificate, rest: manager.roots + manager.intermediates, at: now)
            #expect(refusal == nil)
        }
        let worker = try member(second, role: .worker)
        let refusal = await PeerVerification.managerUnder(rootDigest: digest).refusal(
            of: worker.certificate, rest: worker.roots + worker.intermediates, at: now)
        #expect(refusal == "it is not a manager")
    }

    @Test func thereIsALimitOfTrustedRoots() async throws {
        var authority = try founded()
        for _ in 1..<IdentityLimits.trustedRoots { authority = try await authority.rotated(for: cluster, at: now) }
        let failure = await #expect(throws: Failure.self) { try await authority.rotated(for: cluster, at: now) }
        #expect(failure?.code == .resourceExhausted && failure?.message.contains("swarmctl node rm") == true)
    }

    @Test func aUserSuppliedRootIsValidated() async throws {
        let first = try founded()
        let own = try CertificateAuthority(generatingFor: cluster, at: now)
        let other = try CertificateAuthority(generatingFor: cluster, at: now)
        let rotated = try await first.rotated(
            for: cluster, own: (try own.certificatePEM(), try own.keyPEM()), at: now)
        #expect(try rotated.rootCertificate == own.certificatePEM())
        let leaf = try member(first)
        for (certificate, key, reason) in [
            (try own.certificatePEM(), try other.keyPEM(), "does not match"),
            (try leaf.certificatePEM(), try leaf.keyPEM(), "not self-signed"),
            ("x", "y", "not readable"), (first.rootCertificate, first.signingKey, "already"),
        ] {
            let failure = await #expect(throws: Failure.self) {
                try await first.rotated(for: cluster, own: (certificate, key), at: now)
            }
            #expect(failure?.message.contains(reason) == true)
        }
    }

    /// Returns an operator-supplied root with an extra extension.
    private func root(_ extra: Certificate.Extension) throws -> (certificate: String, key: String) {
        let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
        let name = try DistinguishedName { CommonName("corp-root") }
        var extensions = try Certificate.Extensions {
            Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
        }
        try extensions.append(extra)
        let begin = Double(now.nanoseconds / 1_000_000_000) - 86_400
        let certificate = try Certificate(
            version: .v3, serialNumber: .init(), publicKey: key.publicKey,
            notValidBefore: Date(timeIntervalSince1970: begin),
            notValidAfter: Date(timeIntervalSince1970: begin + 3_650 * 86_400), issuer: name, subject: name,
            signatureAlgorithm: .ecdsaWithSHA256,
            extensions: extensions, issuerPrivateKey: key)
        return (try certificate.serializeAsPEM().pemString, try key.serializeAsPEM().pemString)
    }

    /// During the rotation, chains lead through the previous root, so nodes would reject each other only afterwards.
    @Test func aRootUnderWhichNodesRefuseEachOtherIsRefused() async throws {
        let limited = NameConstraints(permittedSubtrees: [.dnsName(".corp.example")])
        let harmless = NameConstraints(excludedSubtrees: [.dnsName(".corp.example")])
        let unknown = Certificate.Extension(oid: [1, 2, 3, 4], critical: true, value: [5, 0])
        for (extra, reason) in [
            (try Certificate.Extension(limited, critical: true), "name constraints"),
            (try Certificate.Extension(limited, critical: false), "name constraints"), (unknown, "1.2.3.4"),
        ] {
            let failure = await #expect(throws: Failure.self) {
                try await founded().rotated(for: cluster, own: try root(extra), at: now)
            }
            #expect(failure?.code == .invalidArgument && failure?.message.contains(reason) == true)
        }
        let own = try root(Certificate.Extension(harmless, critical: true))
        let settled = try await founded().rotated(for: cluster, own: own, at: now).settled()
        #expect(try await accepts(member(settled), member(settled)))
    }

    /// The clocks were corrected after a rotation.
    @Test func aRootCreatedWhileTheClockWasAheadIsTrustedUntilItExpires() async throws {
        let ahead = now + .seconds(100 * 86_400)
        let settled = try await founded().rotated(for: cluster, at: ahead).settled()
        let member = try member(settled)
        #expect(await accepts(member, member))
        let members = PeerVerification.members(roots: member.roots, cluster: cluster)
        let end = try #require(member.rootEnd)
        let late = try Credentials(
            certificatePEM: Cluster(id: cluster, authority: settled, addressPools: []).issue(
                member.certificate.publicKey, to: member.identity, at: end
            ).pem(), keyPEM: member.keyPEM(), rootsPEM: settled.trusted)
        let refusal = await members.refusal(of: late.certificate, rest: late.roots, at: end + .seconds(60))
        #expect(refusal?.contains("chains to has expired") == true)
    }

    /// `openssl req -x509` defaults to a validity of 30 days.
    @Test func aRootThatExpiresSoonIsRejected() async throws {
        let own = try CertificateAuthority(generatingFor: cluster, at: now - .seconds((20 * 365 - 30) * 86_400))
        let failure = await #expect(throws: Failure.self) {
            try await founded().rotated(for: cluster, own: (own.certificatePEM(), own.keyPEM()), at: now)
        }
        #expect(failure?.message.contains("it must be valid for a year or more") == true)
    }

    /// R26, R27: a member outside its certificate's validity period may connect only to ask for a new one. The error
    /// names both times.
    @Test func anExpiredOrNotYetValidCertificateIsReportedWithTheLocalTime() async throws {
        let authority = try founded()
        let worker = try member(authority, role: .worker)
        let late = now + .seconds(91 * 86_400)
        let early = now - .seconds(86_400)
        let members = PeerVerification.members(roots: worker.roots, cluster: cluster)
        let expired = try #require(await members.refusal(of: worker.certificate, rest: worker.roots, at: late))
        #expect(expired.contains("expired at") && expired.contains(late.rfc3339))
        let future = try #require(await members.refusal(of: worker.certificate, rest: worker.roots, at: early))
        #expect(future.contains("is valid from") && future.contains(early.rfc3339) && future.contains("set the clocks"))
        let door = PeerVerification.membersAndJoiners(roots: worker.roots, cluster: cluster)
        #expect(await door.refusal(of: worker.certificate, rest: worker.roots, at: late) == nil)
        let foreign = try member(founded(), role: .worker)
        #expect(await door.refusal(of: foreign.certificate, rest: foreign.roots, at: late) != nil)
        // A skew of ten minutes either way is accepted, because certificates are backdated by an hour.
        for skew in [Duration.seconds(600), .seconds(-600)] {
            #expect(await members.refusal(of: worker.certificate, rest: worker.roots, at: now + skew) == nil)
        }
    }

    @Test func credentialsKeepCrossSignedIntermediatesThroughPEM() async throws {
        let second = try await founded().rotated(for: cluster, at: now)
        let member = try member(second)
        #expect(member.roots.count == 2 && member.intermediates.count == 1)
        let again = try Credentials(
            certificatePEM: member.certificatePEM(), keyPEM: member.keyPEM(), rootsPEM: member.rootsPEM())
        #expect(again.roots == member.roots && again.intermediates == member.intermediates)
    }
}
