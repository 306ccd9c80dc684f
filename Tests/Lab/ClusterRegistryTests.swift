import Foundation
import Testing

extension AppTests {
    /// The cluster as a registry for other programs, which authenticate with a client certificate.
    @Suite(.serialized) struct ClusterRegistryTests {
        /// Creates a directory with the server's certificate, and a client directory in Docker's layout: `ca.crt`,
        /// `client.cert`, `client.key`.
        private func certificates(for address: String) throws -> String {
            let folder = try AppTests.folder("certificates")
            try AppTests.shell(
                """
                cd "$1"
                openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -days 2 -keyout ca.key -out ca.crt
                for name in server client; do
                    openssl req -newkey rsa:2048 -nodes -subj /CN=$name -keyout $name.key -out $name.csr
                    echo "subjectAltName=IP:$2" > $name.ext
                    openssl x509 -req -in $name.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 -extfile $name.ext \\
                        -out $name.cert
                done
                mkdir client nobody
                cp ca.crt client.cert client.key client
                cp ca.crt nobody
                """, folder, address)
            return folder
        }

        @Test func skopeoPushesToAndPullsFromTheClusterRegistry() throws {
            let lab = try AppTests.lab()
            let address = lab.address(of: "n1")
            let folder = try certificates(for: address)
            try lab.lab("kill", "n1")
            try lab.lab(
                "start", "n1", "--", "--tcp", "\(address):2376", "--tlscacert", "\(folder)/ca.crt", "--tlscert",
                "\(folder)/server.cert", "--tlskey", "\(folder)/server.key")
            func skopeo(_ arguments: String...) throws -> Command.Result {
                try lab.exec("outside", ["skopeo", "--insecure-policy"] + arguments)
            }
            let image = "docker://\(address):2376/team/pushed:1"
            try lab.on("n1", "image", "save", "--output", "\(folder)/box.tar", "box:1")
            let source = "docker-archive:\(folder)/box.tar"
            let refusal = try skopeo("copy", "--dest-cert-dir", "\(folder)/nobody", source, image)
            #expect(refusal.status != 0)
            try skopeo("copy", "--dest-cert-dir", "\(folder)/client", source, image).succeed()

            // All nodes can run the image by its name.
            #expect(try lab.on("n2", "run", "--rm", "team/pushed:1", "echo", "here") == "here")
            try lab.on(
                "n1", "service", "create", "--name", "pushed", "--mode", "global", "team/pushed:1", "sleep", "1000")
            #expect(Set(try lab.tasks(of: "pushed").filter(\.isRunning).map(\.node)) == ["n1", "n2", "n3"])

            try skopeo("copy", "--src-cert-dir", "\(folder)/client", image, "dir:\(folder)/back").succeed()
            let manifest = try String(contentsOfFile: "\(folder)/back/manifest.json", encoding: .utf8)
            #expect(try lab.api("n1", "/v2/team/pushed/manifests/1") == manifest)
            #expect(try lab.api("n1", "/v2/team/pushed/tags/list").contains(#"["1"]"#))
            #expect(try lab.api("n2", "/v2/team/pushed/tags/list").contains(address), "a worker names the manager")
            try AppTests.remove("pushed")
        }
    }
}
