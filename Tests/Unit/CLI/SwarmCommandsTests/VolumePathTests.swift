import Testing

@testable import Operations

@Suite struct VolumePathTests {
    @Test(arguments: [
        ("shop_uploads:/2027", "- shop_uploads /2027"), ("n2/shop_uploads:", "n2 shop_uploads -"),
        ("/srv/shop/:/a:b", "- /srv/shop /a:b"), ("n2//srv/shop:/", "n2 /srv/shop /"),
        ("dump.sql", "local"), ("./a:/b", "local"), ("/tmp/dump-12:00.sql", "local"), ("-", "local"),
    ])
    func argumentsOfACopy(text: String, parts: String) {
        let reference: VolumePath? = VolumePath(unlessLocal: text)
        #expect((reference.map { "\($0.node ?? "-") \($0.name) \($0.path ?? "-")" } ?? "local") == parts)
    }
}
