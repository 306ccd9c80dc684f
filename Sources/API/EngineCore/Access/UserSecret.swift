import Crypto
import Primitives

/// The secrets of invitations, links and sessions. The state has only their digests, so comparing needs no constant time.
package enum UserSecret {
    package static func fresh(bytes count: Int) -> String { Hexadecimal.text(of: key(bytes: count)) }

    package static func key(bytes count: Int) -> [UInt8] { (0..<count).map { _ in UInt8.random(in: .min ... .max) } }

    package static func digest(of bytes: some Sequence<UInt8>) -> [UInt8] { Array(SHA256.hash(data: Array(bytes))) }
}
