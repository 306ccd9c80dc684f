import LaunchProtocol
import Testing

@testable import ContainerInit

@Suite struct UserDatabaseTests {
    private let database = UserDatabase(
        passwd: """
            root:x:0:0:root:/root:/bin/sh
            broken line
            app:x:1000:1000::/home/app:/bin/sh
            2000:x:0:0::/root:/bin/sh
            second:x:2001:2001::/home/second:/bin/sh
            2001:x:0:0::/root:/bin/sh
            """,
        group: """
            root:x:0:
            app:x:1000:
            logs:x:50:app,root
            audio:x:29:app
            2000:x:0:2000
            60:x:0:
            """)

    @Test(arguments: [
        ("", ResolvedUser(user: 0, group: 0, groups: [0, 50], home: "/root")),
        ("root", ResolvedUser(user: 0, group: 0, groups: [0, 50], home: "/root")),
        ("app", ResolvedUser(user: 1000, group: 1000, groups: [1000, 50, 29], home: "/home/app")),
        ("1000", ResolvedUser(user: 1000, group: 1000, groups: [1000, 50, 29], home: "/home/app")),
        ("1000:0", ResolvedUser(user: 1000, group: 0, groups: [0], home: "/home/app")),
        ("app:logs", ResolvedUser(user: 1000, group: 50, groups: [50], home: "/home/app")),
        ("4242", ResolvedUser(user: 4242, group: 0, groups: [0], home: "/")),
        ("4242:4343", ResolvedUser(user: 4242, group: 4343, groups: [4343], home: "/")),
        ("1000:", ResolvedUser(user: 1000, group: 1000, groups: [1000, 50, 29], home: "/home/app")),
        (":1000", ResolvedUser(user: 0, group: 1000, groups: [1000], home: "/root")),
        ("+1000", ResolvedUser(user: 1000, group: 1000, groups: [1000, 50, 29], home: "/home/app")),
        // A number is always an id, even if the image uses it as a name for uid 0 or gid 0.
        ("2000", ResolvedUser(user: 2000, group: 0, groups: [0], home: "/")),
        ("2001", ResolvedUser(user: 2001, group: 2001, groups: [2001], home: "/home/second")),
        ("app:60", ResolvedUser(user: 1000, group: 60, groups: [60], home: "/home/app")),
    ])
    func resolves(text: String, expected: ResolvedUser) throws {
        #expect(try database.resolve(text, additionalGroups: []) == expected)
    }

    @Test func additionalGroupsAreAddedOnce() throws {
        #expect(
            try database.resolve("app", additionalGroups: ["audio", "99", "logs", "60"]).groups == [
                1000, 50, 29, 99, 60,
            ])
    }

    @Test(arguments: [
        "4294967295", "2147483648", "-1", "99999999999999999999", "1:4294967295", "1:-1", "minus", "app:minus",
    ])
    func anOutOfRangeUserOrGroupIDIsRejected(text: String) {
        let database = UserDatabase(
            passwd: "app:x:1000:1000::/:/bin/sh\nminus:x:4294967295:4294967295::/:/bin/sh", group: "minus:x:4294967295:"
        )
        #expect(throws: LaunchFailure.self) { try database.resolve(text, additionalGroups: []) }
    }

    @Test(arguments: [
        ("nobody", "unable to find user nobody: no matching entries in passwd file"),
        ("app:none", "unable to find group none: no matching entries in group file"),
        ("-1", "unable to find user -1: numbers go from 0 to 2147483647"),
        ("app:2147483648", "unable to find group 2147483648: numbers go from 0 to 2147483647"),
    ])
    func unknownUsersAndGroupsAreReportedByName(text: String, message: String) {
        let failure = #expect(throws: LaunchFailure.self) { try database.resolve(text, additionalGroups: []) }
        #expect(failure?.description == message)
    }

    @Test func theUserDefaultsToRootWithoutPasswdAndGroupFiles() throws {
        let empty = UserDatabase(passwd: "", group: "")
        #expect(try empty.resolve("", additionalGroups: []) == ResolvedUser(user: 0, group: 0, groups: [0], home: "/"))
    }

    @Test(arguments: [
        ("app", ResolvedUser(user: 1000, group: 1000, groups: [1000, 50], home: "/")),
        ("bare", ResolvedUser(user: 1001, group: 0, groups: [0], home: "/")),
        ("named", ResolvedUser(user: 1002, group: 7, groups: [7], home: "/home")),
    ])
    func shortLinesAndCRLFEndingsAreAccepted(text: String, expected: ResolvedUser) throws {
        let database = UserDatabase(
            passwd: "app:x:1000:1000\r\nbare:x:1001\r\nnamed:x:1002:7::/home\r\nnobody:x\r\nwrong:x:1003:x\r\n",
            group: "logs:x:50:app\r\n")
        #expect(try database.resolve(text, additionalGroups: []) == expected)
        for name in ["nobody", "wrong"] {
            #expect(throws: LaunchFailure.self) { try database.resolve(name, additionalGroups: []) }
        }
    }

    @Test func onlyParametersOfTheContainersOwnNamespacesMayBeSet() {
        #expect(KernelParameter.isOwn("net.ipv4.ip_forward"))
        #expect(KernelParameter.isOwn("kernel.shmmax"))
        #expect(!KernelParameter.isOwn("kernel.panic"))
        #expect(!KernelParameter.isOwn("vm.overcommit_memory"))
    }
}
