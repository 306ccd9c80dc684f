import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Testing

extension ContainerLaneTests {
    /// What a CDI device adds to a container: hooks, the driver's files, and nodes of the program's user.
    @Suite(.serialized) struct DeviceEdits {
        /// Sets `root` as a hook finds it: through the state's bundle, and its config.json.
        private static let preamble = #"""
            state=$(cat)
            bundle=$(echo "$state" | sed 's/.*"bundle":"\([^"]*\)".*/\1/')
            root=$(sed 's/.*"path":"\([^"]*\)".*/\1/' "$bundle/config.json")

            """#

        private func hook(_ place: LaunchHook.Place, _ script: String, seconds: UInt32 = 60) -> LaunchHook {
            LaunchHook(
                place, path: "/bin/sh", arguments: ["sh", "-c", Self.preamble + script],
                environment: ["PATH=/usr/bin:/bin", "OWN=yes"], timeoutSeconds: seconds)
        }

        @Test func aHookCompletesAReadOnlyRootAndGetsNothingOfTheContainer() async throws {
            let fixture = try Fixture("hooked")
            let script = """
                fds=$(ls /proc/self/fd | xargs)
                echo "$OWN,$SECRET,$(pwd),$(umask),$fds" >"$root/seen"
                """
            let (record, output) = try await fixture.run("hooked", "cat /seen; touch /seen 2>/dev/null || echo ro") {
                $0.environment = ["SECRET=1"]
                $0.workingDirectory = "/etc"
                $0.rootIsReadOnly = true
                $0.hooks = [hook(.container, script)]
            }
            // Descriptor 3 is the directory that `ls` reads.
            #expect(output == "yes,,/,0022,0 1 2 3\nro\n", "\(record)")
        }

        @Test func hooksOfTheNodeRunFirstAndReachTheRootThroughThePid() async throws {
            let fixture = try Fixture("ordered")
            let outside = #"""
                pid=$(echo "$state" | sed 's/.*"pid":\([0-9]*\).*/\1/')
                test ! -e "$root/bin" && echo node >>"/proc/$pid/root$root/order"
                """#
            let (record, output) = try await fixture.run("ordered", "cat /order") {
                $0.hooks = [hook(.container, #"echo container >>"$root/order""#), hook(.node, outside)]
            }
            #expect(output == "node\ncontainer\n", "\(record)")
        }

        @Test(arguments: [LaunchHook.Place.node, .container])
        func aFailingHookFailsTheCreationWithItsLastLine(place: LaunchHook.Place) async throws {
            let fixture = try Fixture("failing\(place.rawValue)")
            var missing = hook(place, "")
            missing.path = "/no/hook"
            let cases: [(LaunchHook, String)] = [
                (hook(place, "seq 100000; echo no driver >&2; exit 3"), "/bin/sh -c: exit code 3: no driver"),
                (hook(place, "sleep 1000", seconds: 1), "/bin/sh -c: has not ended after 1 s"),
                (missing, "/no/hook -c: exit code 127: no such file or directory"),
            ]
            for (hook, text) in cases {
                var configuration = try fixture.configuration("failing", ["true"])
                configuration.hooks = [hook]
                let failure = await #expect(throws: LaunchFailure.self) {
                    _ = try await fixture.runtime.create(configuration)
                }
                #expect(failure?.description == "device hook " + text)
            }
            #expect(try await fixture.runtime.list().isEmpty)
        }

        @Test func aDriversFileFollowsTheImagesLinksAndKeepsItsRestrictions() async throws {
            let fixture = try Fixture("driver")
            if symlink("usr/lib", fixture.folder + "/image/lib") == -1 { #expect(Errno.current == .exists) }
            let source = fixture.folder + "/tool"
            try File.open(source, O_WRONLY | O_CREAT, mode: 0o755).write(all: Array("#!/bin/sh\necho runs\n".utf8))
            var mount = LaunchMount(
                .bind(source: source, propagation: .private, isRecursive: true), target: "/lib/x/tool", isReadOnly: true
            )
            mount.restrictions = [.noSetUserID, .noDevices]
            let script = "/usr/lib/x/tool; grep -c ' /usr/lib/x/tool [a-z]* ro,nosuid,nodev' /proc/mounts"
            let (record, output) = try await fixture.run("driver", script) { $0.driverMounts = [mount] }
            #expect(output == "runs\n1\n", "\(record)")
        }

        @Test func aNodeWithoutAnOwnerBelongsToTheProgramsUser() async throws {
            let fixture = try Fixture("owned")
            let (record, output) = try await fixture.run("owned", "stat -c %u:%g /dev/card") {
                $0.user = "app"
                $0.devices = [
                    LaunchDevice(
                        path: "/dev/card", isBlock: false, major: 1, minor: 3, mode: 0o600,
                        user: LaunchDevice.programOwner, group: 44)
                ]
            }
            #expect(output == "1000:44\n", "\(record)")
        }
    }
}
