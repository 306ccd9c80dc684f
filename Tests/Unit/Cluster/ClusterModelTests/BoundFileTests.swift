import ClusterModel
import Testing

@Suite struct BoundFileTests {
    @Test func `Sites and versions are no files`() {
        let files = ["site.pem", "example.com.key", "config.js", "users.keytab"]
        let folders = ["example.com", "shop.example.de", "php8.2", "10.0.0.1", "conf.d", ".cache", "uploads"]
        let found = (files + folders).filter { name in
            let source = Mount.Source.bind(path: "/sites/\(name)", propagation: .rprivate, createsSource: false)
            return Mount(source: source, target: "/srv/\(name)").expectsFile
        }
        #expect(found == files)
    }
}
