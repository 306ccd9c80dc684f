public import Glibc
import Primitives
import Synchronization

/// Writes certificate authorities to a file for `trustRoots: .file` of swift-nio-ssl.
///
/// BoringSSL accepts a certificate in an ordinary PEM file as a trust anchor only if it is self-signed. Docker accepts
/// any, such as an intermediate without its root. The form `TRUSTED CERTIFICATE` (x509(1)) marks one as trusted
/// explicitly.
public enum TrustedAuthorities {
    /// Whether basicConstraints has CA:TRUE. A server's own certificate must not be trusted to vouch for others.
    private static func isAuthority(_ der: [UInt8]) -> Bool {
        let name: [UInt8] = [0x06, 0x03, 0x55, 0x1d, 0x13]
        for start in der.indices.dropLast(name.count) where der[start...].starts(with: name) {
            var rest = der[(start + name.count)...]
            let isCritical = rest.starts(with: [0x01, 0x01, 0xff])
            if isCritical { rest = rest.dropFirst(3) }
            // An octet string containing a sequence that starts with the boolean.
            return rest.first == 0x04 && rest.dropFirst(2).first == 0x30
                && rest.dropFirst(4).starts(with: [0x01, 0x01, 0xff])
        }
        return false
    }

    private static func pem(_ der: [UInt8], _ notValidAfter: time_t) -> String {
        // Check the expiry here, because BoringSSL does not for a trust anchor that is not self-signed.
        let isTrusted = isAuthority(der) && notValidAfter >= time(nil)
        let kind = isTrusted ? "TRUSTED CERTIFICATE" : "CERTIFICATE"
        return "-----BEGIN \(kind)-----\n\(base64(der + (isTrusted ? uses : [])))-----END \(kind)-----\n"
    }

    /// X509_CERT_AUX: a list of what the certificate is trusted for, serverAuth and clientAuth.
    private static let uses: [UInt8] =
        [0x30, 0x16, 0x30, 0x14] + [0x06, 0x08, 0x2b, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x01]
        + [0x06, 0x08, 0x2b, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x02]

    /// Keyed by content. The files stay open, because each new connection reads its file again.
    private static let files = Mutex<[String: SharedDescriptor]>([:])

    /// - Parameter content: returns a certificate's DER bytes and expiry time.
    /// - Returns: the path of a file that exists only in memory, for this process.
    public static func file<Certificate>(
        _ certificates: [Certificate], content: (Certificate) throws -> (der: [UInt8], notValidAfter: time_t)
    ) throws -> String {
        var text = ""
        for certificate in certificates {
            let (der, notValidAfter) = try content(certificate)
            text += pem(der, notValidAfter)
        }
        let file = try files.withLock { files throws(Errno) in
            if let known = files[text] { return known }
            let made = SharedDescriptor(try File.inMemory(named: "authorities", Array(text.utf8)))
            files[text] = made
            return made
        }
        return "/proc/self/fd/\(file.descriptor.number)"
    }
}

/// In lines of 64 characters.
private func base64(_ bytes: [UInt8]) -> String {
    let digits: [Character] = Array(Base64.encode(bytes))
    return stride(from: 0, to: digits.count, by: 64).map { String(digits[$0...].prefix(64)) + "\n" }.joined()
}
