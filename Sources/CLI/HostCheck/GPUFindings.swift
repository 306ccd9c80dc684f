import ClusterModel

/// The GPUs and other devices that CDI files describe.
extension HostReadings {
    var gpuFindings: [Finding] {
        var found: [Finding] = deviceFaults.map { fault in
            Finding(.gpus, .warning, "a CDI file cannot be used: \(fault)", "Generate the file again, or remove it.")
        }
        let card: String = DeviceRequest.nvidiaKind + "="
        if hasNVIDIADriver, !deviceNames.contains(where: { $0.hasPrefix(card) }) {
            found.append(
                Finding(
                    .gpus, .note, "this machine has an NVIDIA card, but no CDI file with which containers could get it",
                    "To use it, \(DeviceRequest.remedy(forMissing: card, among: []))"))
        }
        if nvidiaDeviceFiles.contains("/dev/nvidiactl"), !nvidiaDeviceFiles.contains("/dev/nvidia-uvm") {
            found.append(
                Finding(
                    .gpus, .warning, "NVIDIA's CDI file lacks /dev/nvidia-uvm, without which CUDA finds no card",
                    "Run nvidia-smi and nvidia-modprobe -u -c=0, and generate the file again."))
        }
        guard let first = deviceNames.first else { return found }
        let others: Int = deviceNames.count - CheckLimits.shownDevices
        let names: String = deviceNames.prefix(CheckLimits.shownDevices).joined(separator: ", ")
        return found + [
            Finding(
                .gpus, .note, "containers can get the devices \(names)" + (others > 0 ? " and \(others) more" : ""),
                "Request one in a compose file: devices: [\(first)]")
        ]
    }
}
