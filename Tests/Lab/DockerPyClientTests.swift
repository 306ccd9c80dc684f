import Foundation
import Testing

extension ClientTests {
    private static let dockerPy = ".build/docker-py"
    private static let hasDockerPy = FileManager.default.fileExists(atPath: dockerPy + "/docker")

    /// The newest docker-py from PyPI, the library that Python container clients build on.
    @Suite(.serialized, .enabled(if: hasDockerPy, "no docker-py in .build/docker-py: make client-deps"))
    struct DockerPyTests {
        /// Runs a script with `client` predefined. A nonzero exit fails the test.
        private func run(_ script: String, sourceLocation: SourceLocation = #_sourceLocation) throws -> String {
            let result = try ClientTests.run(
                ["/usr/bin/python3", "-c", "import docker, io, tarfile, time\nclient = docker.from_env()\n" + script],
                environment: ["PYTHONPATH": ClientTests.dockerPy])
            try #require(result.status == 0, "\(result.errors)\(result.output)", sourceLocation: sourceLocation)
            return result.output
        }

        @Test func runReturnsOutputAndRaisesOnFailure() throws {
            let output = try run(
                """
                print(client.containers.run("box:1", ["sh", "-c", "echo out; echo err >&2"], remove=True, stderr=True))
                try: client.containers.run("box:1", ["sh", "-c", "echo wrong >&2; exit 3"], remove=True)
                except docker.errors.ContainerError as error: print(error.exit_status, error.stderr)
                try: client.containers.run("127.0.0.1:1/nosuch:1")
                except docker.errors.APIError as error: print("no registry", error.is_server_error())
                print(client.containers.list(all=True))
                """)
            #expect(output == "b'out\\nerr\\n'\n3 b'wrong\\n'\nno registry True\n[]\n")
        }

        /// Many short execs: the output of each arrives, however early it is written.
        @Test func execPutArchiveAndStatsWork() throws {
            let output = try run(
                """
                box = client.containers.run("box:1", "sleep 1000", detach=True, init=True, name="box")
                print({box.exec_run(["echo", "here"]).output for _ in range(50)})
                print(box.exec_run(["sh", "-c", "echo err >&2; exit 5"], demux=True))
                stream = box.exec_run("cat", stdin=True, socket=True).output
                stream._sock.sendall(b"typed"); stream._sock.shutdown(1)
                print(stream._sock.recv(8 + 5)[8:])
                files = io.BytesIO()
                with tarfile.open(fileobj=files, mode="w") as archive:
                    entry = tarfile.TarInfo("note"); entry.size = 3
                    archive.addfile(entry, io.BytesIO(b"abc"))
                print(box.put_archive("/tmp", files.getvalue()), box.exec_run("cat /tmp/note").output)
                figures = box.stats(stream=False)
                print(figures["memory_stats"]["usage"] > 0, figures["cpu_stats"]["cpu_usage"]["total_usage"] > 0)
                box.remove(force=True)
                """)
            #expect(
                output == """
                    {b'here\\n'}
                    ExecResult(exit_code=5, output=(None, b'err\\n'))
                    b'typed'
                    True b'abc'
                    True True

                    """)
        }

        @Test func aLogIsFollowedToTheEnd() throws {
            // As in Docker, attaching to an exited container waits for its next start. Without `stream`, only the log
            // is returned.
            let output = try run(
                """
                box = client.containers.run("box:1", ["sh", "-c", "for i in 1 2 3; do echo $i; sleep 0.2; done"], detach=True)
                print(b"".join(box.logs(stream=True, follow=True)), box.wait()["StatusCode"])
                print(box.attach(logs=True))
                # What has said all that it had to say has ended.
                output = box.attach(stream=True); box.start(); print(b"".join(output)); box.remove()
                events = client.events(since=1, until=int(time.time()) + 1, decode=True, filters={"container": box.id})
                print([event["Action"] for event in events])
                """)
            #expect(
                output == """
                    b'1\\n2\\n3\\n' 0
                    b'1\\n2\\n3\\n'
                    b'1\\n2\\n3\\n'
                    ['create', 'start', 'die', 'attach', 'start', 'die', 'destroy']

                    """)
        }

        /// Self-configuring proxies follow events this way.
        @Test func theEventStreamReportsNetworkAndImageChanges() throws {
            let output = try run(
                """
                events = client.events(decode=True, filters={"type": ["image", "network"]})
                network = client.networks.create("followed")
                box = client.containers.run("box:1", "sleep 1000", detach=True, init=True, network="followed")
                second = client.networks.create("second")
                second.connect(box); second.disconnect(box)
                box.remove(force=True); network.remove(); second.remove()
                client.images.get("box:1").tag("other", "1"); client.images.remove("other:1")
                for event in events:
                    attributes = event["Actor"]["Attributes"]
                    name = attributes["name"].split(":")[0]
                    print(event["Type"], event["Action"], name, attributes.get("container") == box.id)
                    if event["Action"] == "untag": break
                print(client.images.build(fileobj=io.BytesIO(b"FROM box:1\\nENV A=b"))[0].attrs["Config"]["Env"][-1])
                """)
            #expect(
                output == """
                    network create followed False
                    network connect followed True
                    network create second False
                    network connect second True
                    network disconnect second True
                    network disconnect followed True
                    network destroy followed False
                    network destroy second False
                    image tag other False
                    image untag sha256 False
                    A=b

                    """)
        }
    }
}
