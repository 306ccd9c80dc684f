import ClusterModel
import Primitives

/// Requests for GPUs and other devices from a node's CDI files.
extension ServiceReader {
    /// Reads `all`, a number, or a list of `{driver: nvidia, count: 2}`.
    mutating func readGPUs(_ field: Field) throws(ComposeError) {
        if case .scalar = field.element.content {
            try add(driver: "", count: try count(field), ids: nil, at: field, isForGPUs: true)
            return
        }
        for item in try field.items() { try readRequest(item, isForGPUs: true) }
    }

    /// Reads `deploy.resources.reservations.devices`.
    mutating func readDeviceRequests(_ list: Field) throws(ComposeError) {
        for item in try list.items() {
            let capabilities: [String] = try item.written("capabilities")?.texts() ?? []
            let driver: String = item.written("driver")?.element.text ?? ""
            guard DeviceRequest.isMeant(driver: driver, capabilities: capabilities) else {
                stack.diagnostics.unsupported(item, advice: ": ask for the capability gpu, or use the driver cdi")
                continue
            }
            try readRequest(item, isForGPUs: capabilities.contains("gpu"))
        }
    }

    /// - Returns: false if this entry of `devices` is no CDI name.
    mutating func readNamedDevice(_ text: String, _ item: Field) throws(ComposeError) -> Bool {
        guard !text.hasPrefix("/"), text.contains("=") else { return false }
        guard let request = DeviceRequest(qualifiedName: text) else {
            throw item.error("must be a path, or a CDI name such as \(DeviceRequest.nvidiaKind)=all")
        }
        spec.task.container.host.deviceRequests.append(request)
        return true
    }

    /// Called after the other requests are read.
    mutating func readGPURuntime() {
        if service["runtime"]?.element.text == DeviceRequest.runtimeName {
            spec.task.container.host.deviceRequests.addRuntime()
        }
    }

    private mutating func readRequest(_ request: Field, isForGPUs: Bool) throws(ComposeError) {
        var driver: String = ""
        var number: Int?
        var ids: Field?
        for field in try request.members() where !field.isNullOrEmpty {
            switch field.key {
            case "count": number = try count(field)
            case "device_ids": ids = field
            case "driver": driver = try field.text()
            case "capabilities": break
            default: stack.diagnostics.unsupported(field)
            }
        }
        try add(driver: driver, count: number, ids: ids, at: request, isForGPUs: isForGPUs)
    }

    /// - Returns: nil for `all` and -1.
    private func count(_ field: Field) throws(ComposeError) -> Int? {
        if try ["all", "-1"].contains(field.text()) { return nil }
        return try field.integer(in: 0...DeviceRequest.maximumCount)
    }

    private mutating func add(driver: String, count: Int?, ids: Field?, at field: Field, isForGPUs: Bool)
        throws(ComposeError)
    {
        let names: [String] = try ids?.texts().filter { !$0.isEmpty } ?? []
        let requests: [DeviceRequest]
        do throws(Failure) {
            requests = try DeviceRequest.all(driver: driver, count: count, ids: names)
        } catch { throw ComposeError("\(field.path): \(error.message)", at: field.place) }
        spec.task.container.host.deviceRequests += requests
        guard isForGPUs, driver != DeviceRequest.qualifiedDriver else { return }
        var reservation: GPUReservation = gpuReservation ?? GPUReservation()
        reservation.requests += requests
        reservation.count += Int64(names.isEmpty ? count ?? 1 : names.count)
        if let ids {
            let text: String = "\(ids.path) is ignored: tasks cannot choose GPUs; only their number is reserved"
            reservation.warnings.append(ComposeWarning(text, at: ids.keyPlace))
        } else if count == nil {
            let text: String = "\(field.path): a task cannot reserve all GPUs of a node and gets one: write a count"
            reservation.warnings.append(ComposeWarning(text, at: field.keyPlace))
        }
        gpuReservation = reservation
    }
}
