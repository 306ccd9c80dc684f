/// Third-party programs that some suites need.
enum ClientTests {
    static func isHere(_ program: String) -> Bool { (try? Command.run(["which", program]))?.status == 0 }
}
