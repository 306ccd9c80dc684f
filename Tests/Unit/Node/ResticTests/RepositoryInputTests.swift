import ClusterModel
import Primitives
import Testing

@testable import Restic

@Suite struct RepositoryInputTests {
    @Test(arguments: [
        BackupRepository(location: "relative/folder", password: "p"),
        BackupRepository(location: "s3:store.example/bucket", password: "p"),
        BackupRepository(location: "/backup", password: "p", environment: ["LD_PRELOAD": "x"]),
        BackupRepository(location: "/backup", password: "p", sshKey: "key"),
        BackupRepository(location: "sftp:-oOption=x:/backup", password: "p"),
        BackupRepository(location: "sftp:a'b@store:/backup", password: "p"),
    ])
    func invalidRepositoriesAreRefused(repository: BackupRepository) {
        #expect(throws: Failure.self) { try repository.check(usesMachineRole: false) }
    }

    @Test func aMachineRoleReplacesCredentials() throws {
        try BackupRepository(location: "s3:store.example/bucket", password: "p").check(usesMachineRole: true)
    }

    @Test func bothFormsOfSFTPLocationsAreRead() throws {
        let url = try #require(try SFTPServer("sftp://me@[fd00::1]:2222//backup"))
        #expect(url.user == "me" && url.host == "fd00::1" && url.port == 2222)
        let plain = try #require(try SFTPServer("sftp:store:/backup"))
        #expect(plain.user == "" && plain.host == "store" && plain.port == nil)
    }

    @Test func anErrorWithoutAReasonIsToleratedOnlyIfItsFileIsGone() {
        func line(_ item: String) -> String {
            #"{"message_type":"error","error":{},"during":"archival","item":"\#(item)"}"#
        }
        #expect(Restic.hasOnlyVanishedFiles(line("gone"), in: "/proc/self"))
        #expect(!Restic.hasOnlyVanishedFiles(line("gone") + "\n" + line("status"), in: "/proc/self"))
    }

    @Test func onlyTheReasonOfAnErrorShowsThatItsFileHasVanished() {
        func isTolerated(_ error: String, _ item: String, during: String = "archival") -> Bool {
            Restic.hasOnlyVanishedFiles(
                #"{"message_type":"error","error":\#(error),"during":"\#(during)","item":"\#(item)"}"#, in: "/proc/self"
            )
        }
        #expect(isTolerated(#"{"message":"lstat status: no such file or directory"}"#, "status"))
        #expect(isTolerated(#"{"Op":"lstat","Path":"status","Err":2}"#, "status"))
        #expect(isTolerated("{}", "status", during: "scan"))
        #expect(!isTolerated(#"{"message":"read a: no such file or directory: input/output error"}"#, "status"))
        #expect(!isTolerated(#"{"Op":"read","Path":"a\ufffd","Err":5}"#, #"a\ufffd"#))
        #expect(!Restic.hasOnlyVanishedFiles("Warning: at least one source file could not be read", in: "/proc/self"))
    }

    @Test func aMessageNamesAFullDiskAndMasksSecrets() {
        let repository = BackupRepository(
            location: "rest:http://u:in-url@store/", password: "the-password",
            environment: ["RESTIC_REST_PASSWORD": "in-variable"])
        let errors = "Fatal: in-url the-password in-variable: no space left on device\n"
        let failure = ResticFault.failure(ResticProcess.Outcome(exitCode: 1, errors: errors), of: repository)
        #expect(failure.code == .resourceExhausted)
        #expect(failure.message.hasSuffix("(*** *** ***: no space left on device)"))
    }
}
