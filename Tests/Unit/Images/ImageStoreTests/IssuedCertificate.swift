import NIOSSL

/// A server certificate for 127.0.0.1, issued by an intermediate CA. All certificates except the expired one are valid
/// until 2124.
enum IssuedCertificate {
    static func context() throws -> NIOSSLContext {
        try NIOSSLContext(
            configuration: .makeServerConfiguration(
                certificateChain: [.certificate(try NIOSSLCertificate(bytes: Array(certificate.utf8), format: .pem))],
                privateKey: .privateKey(try NIOSSLPrivateKey(bytes: Array(key.utf8), format: .pem))))
    }

    static let certificate = """
        -----BEGIN CERTIFICATE-----
        MIIBdDCCARugAwIBAgIBBDAKBggqhkjOPQQDAjASMRAwDgYDVQQDDAdJc3N1aW5n
        MCAXDTI0MDEwMTAwMDAwMFoYDzIxMjQwMTAxMDAwMDAwWjAUMRIwEAYDVQQDDAkx
        MjcuMC4wLjEwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQpPckYVb7HK/W78mXe
        0ai+JaMF4XThWTAc+m/JKmGCnULlxcS5l/4Ff7+ZIUq0leooSfQObp9Z0B7IDl1G
        auAFo14wXDAJBgNVHRMEAjAAMA8GA1UdEQQIMAaHBH8AAAEwHQYDVR0OBBYEFD1T
        /lmMmeCKKro939Xm6bK3i1ThMB8GA1UdIwQYMBaAFAP3qEnhJ8vJCNSGKO4LV/sX
        Pfk2MAoGCCqGSM49BAMCA0cAMEQCID/QNdF1fJGONn6IeUhk1cpmm8PM97yzOhmr
        b+Ov2kahAiByiVecsyAhIpGyYPDAp1YdVyFjDoNSJVWptWUiL09HuA==
        -----END CERTIFICATE-----
        """

    static let key = """
        -----BEGIN PRIVATE KEY-----
        MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgOokfI1lJsiF3xao3
        OXn34KGKJkr8zmIbhqPRRPmYzNqhRANCAAQpPckYVb7HK/W78mXe0ai+JaMF4XTh
        WTAc+m/JKmGCnULlxcS5l/4Ff7+ZIUq0leooSfQObp9Z0B7IDl1GauAF
        -----END PRIVATE KEY-----
        """

    /// The intermediate CA, signed by the root.
    static let issuer = """
        -----BEGIN CERTIFICATE-----
        MIIBZTCCAQugAwIBAgIBAjAKBggqhkjOPQQDAjAPMQ0wCwYDVQQDDARSb290MCAX
        DTI0MDEwMTAwMDAwMFoYDzIxMjQwMTAxMDAwMDAwWjASMRAwDgYDVQQDDAdJc3N1
        aW5nMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEJfSNvthon5Idivumhx4fkfUE
        lGbYoCmkZ0bCU5bA5saLECKD8wSiaj0J8Pz63KesYfncsX/qnzOvcOWYDoLB+6NT
        MFEwDwYDVR0TAQH/BAUwAwEB/zAdBgNVHQ4EFgQUA/eoSeEny8kI1IYo7gtX+xc9
        +TYwHwYDVR0jBBgwFoAUujDHXkY7ZomZ/T/SanigU8/9u08wCgYIKoZIzj0EAwID
        SAAwRQIhAPwUdgfEp5J+3MEqWYNIAmN4HLtp1qcaZYTrOBbKRxcpAiAxJx3AqYOg
        JDUMeRdEfiCWMDnPBsp8bumt9kz4E40DLQ==
        -----END CERTIFICATE-----
        """

    /// The same CA and key, expired in 2025.
    static let expiredIssuer = """
        -----BEGIN CERTIFICATE-----
        MIIBZDCCAQmgAwIBAgIBBTAKBggqhkjOPQQDAjAPMQ0wCwYDVQQDDARSb290MB4X
        DTI0MDEwMTAwMDAwMFoXDTI1MDEwMTAwMDAwMFowEjEQMA4GA1UEAwwHSXNzdWlu
        ZzBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABCX0jb7YaJ+SHYr7poceH5H1BJRm
        2KAppGdGwlOWwObGixAig/MEomo9CfD8+tynrGH53LF/6p8zr3DlmA6CwfujUzBR
        MA8GA1UdEwEB/wQFMAMBAf8wHQYDVR0OBBYEFAP3qEnhJ8vJCNSGKO4LV/sXPfk2
        MB8GA1UdIwQYMBaAFLowx15GO2aJmf0/0mp4oFPP/btPMAoGCCqGSM49BAMCA0kA
        MEYCIQClHDFdmyLFV9VnLQGloxvUjNi6vNfEKDYks/Mom8LlGQIhAMIDMTtmBsZj
        l3jz6kQ6Ru//ztpsCKC+OT5fs/BBTV8C
        -----END CERTIFICATE-----
        """

    /// Another intermediate CA under the same root.
    static let otherIssuer = """
        -----BEGIN CERTIFICATE-----
        MIIBYzCCAQmgAwIBAgIBAzAKBggqhkjOPQQDAjAPMQ0wCwYDVQQDDARSb290MCAX
        DTI0MDEwMTAwMDAwMFoYDzIxMjQwMTAxMDAwMDAwWjAQMQ4wDAYDVQQDDAVPdGhl
        cjBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABPVCh6VF2CuS1o3arCzsqwP/lAHK
        fQHq9om0KyPbrKLdLxj49PU1LUMRRYqzrI0powSPEV5V/pPMMADty/blfW2jUzBR
        MA8GA1UdEwEB/wQFMAMBAf8wHQYDVR0OBBYEFNCgAmP4qxMFXVHvKZKlux6Vsl+Q
        MB8GA1UdIwQYMBaAFLowx15GO2aJmf0/0mp4oFPP/btPMAoGCCqGSM49BAMCA0gA
        MEUCIQDVydC259MCE4UYu1BoX+p4eAdvMCW64atFzND7hhny4gIgMZLBSVT+YQCU
        TLZEdp/xrCxqyHx+5O8SyBlh7mJOvyE=
        -----END CERTIFICATE-----
        """
}
