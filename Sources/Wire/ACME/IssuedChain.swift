public import ClusterModel
import Crypto
import FoundationEssentials
public import Primitives
import SwiftASN1
import X509

/// A downloaded chain that the proxy can load.
public struct IssuedChain: Sendable {
    /// The chain and then the key. It is encoded anew, so it contains nothing else of the download.
    public let pem: String
    public let notBefore: Timestamp
    public let notAfter: Timestamp

    public init(_ text: String, host: HostName, key: ACMEKey) throws(Failure) {
        func refusal(_ reason: String) -> Failure {
            Failure(.invalidArgument, "the authority's certificate for \(host) cannot be used: \(reason)")
        }
        guard let documents = try? PEMDocument.parseMultiple(pemString: text),
            let chain = try? documents.map({ try Certificate(pemDocument: $0) }), let leaf = chain.first
        else { throw refusal("it is not a chain in PEM") }
        guard leaf.publicKey == Certificate.PublicKey(key.key.publicKey) else { throw refusal("it has another key") }
        guard (try? leaf.extensions.subjectAlternativeNames)?.contains(.dnsName(host.description)) == true else {
            throw refusal("it is for another host")
        }
        self.init(leaf, documents: documents, key: key)
    }

    init(_ leaf: Certificate, documents: [PEMDocument], key: ACMEKey) {
        pem = (documents.map(\.pemString) + [key.key.pemRepresentation]).map { $0 + "\n" }.joined()
        notBefore = .zero + .seconds(Int64(leaf.notValidBefore.timeIntervalSince1970))
        notAfter = .zero + .seconds(Int64(leaf.notValidAfter.timeIntervalSince1970))
    }
}
