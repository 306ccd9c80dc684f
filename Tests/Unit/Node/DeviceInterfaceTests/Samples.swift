@testable import DeviceInterface

enum Samples {
    /// Two cards, in the form that NVIDIA's toolkit writes.
    static let nvidia = """
        ---
        cdiVersion: 0.7.0
        kind: nvidia.com/gpu
        devices:
            - name: "0"
              containerEdits:
                deviceNodes:
                    - path: /dev/nvidia0
                      major: 195
                      type: c
                      fileMode: 8630
                      permissions: rwm
                additionalGids: [0, 44]
                hooks:
                    - &link
                      hookName: createContainer
                      path: /usr/bin/hook
                      args: [hook, create-symlinks, --link, "../card1::/dev/dri/by-path/card"]
            - name: "1:0"
              annotations: {part: "yes"}
              containerEdits:
                env: [NVIDIA_VISIBLE_DEVICES=part]
                deviceNodes:
                    - {path: /dev/nvidia1, hostPath: /dev/zero, permissions: none, gid: 44}
                deviceCgroupRules:
                    - {type: c, major: 234, minor: -1, permissions: rw}
            - name: all
              containerEdits:
                deviceNodes:
                    - {path: /dev/nvidia0, type: c, major: 195, fileMode: 0666}
                additionalGids: [44]
                hooks: [*link]
        containerEdits:
            env:
                - NVIDIA_VISIBLE_DEVICES=void
            hooks:
                - hookName: createRuntime
                  path: /usr/bin/hook
                  args:
                    - hook
                    - limits
                  env:
                    - NVIDIA_CTK_DEBUG=false
                  timeout: 5
            mounts:
                - hostPath: /etc/passwd
                  containerPath: /usr/lib/libcuda.so.9.9
                  options:
                    - ro
                    - nosuid
                    - nodev
                    - rbind
                    - rprivate

        """

    /// A file with the devices `a`, which has these edits, and `b`.
    static func file(_ edits: String, kind: String = "example.com/card") -> String {
        "{cdiVersion: 1.2.0, kind: \(kind), devices: [{name: a, containerEdits: {\(edits)}}, {name: b}]}"
    }

    /// The files of folder n are `/n/0`, `/n/1` and so on.
    static func catalog(_ folders: [String]...) -> DeviceCatalog {
        catalog(folders.map { $0.map { Array($0.utf8) } })
    }

    static func catalog(_ folders: [[[UInt8]]]) -> DeviceCatalog {
        DeviceCatalog(
            folders.enumerated().map { number, files -> DeviceCatalog.Folder in
                files.enumerated().map { index, bytes in
                    ("/\(number)/\(index)", Result { () throws(FileDefect) in try DeviceFile(bytes) })
                }
            })
    }
}
