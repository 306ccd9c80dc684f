public import Primitives

extension LaunchConfiguration: LaunchCodable {
    /// Only a new supervisor reads a configuration. It reads all versions, because a package replaces `container-init`
    /// before it restarts the daemon. The versions before 8 are only read.
    public var version: UInt16 {
        let hasRestrictions: Bool = mounts.contains { !$0.restrictions.isEmpty }
        return !hooks.isEmpty || hasRestrictions || devices.contains(where: \.belongsToProgram) ? 9 : 8
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(id)
        writer.write(stateFolder)
        writer.write(runFolder)
        cgroups.write(to: &writer)
        rootfs.write(to: &writer)
        writer.write(rootIsReadOnly)
        writer.write(mounts)
        writer.write(files)
        writer.write(devices)
        writer.write(hostname)
        writer.write(domainName)
        writer.write(sysctls)
        writer.write(maskedPaths)
        writer.write(readOnlyPaths)
        writer.write(sharedMemoryBytes)
        process.write(to: &writer)
        writer.write(usesInit)
        log.write(to: &writer)
        guard writer.version >= 2 else { return }
        streams.write(to: &writer)
        namespaces.write(to: &writer)
        writer.write(hasWritableSystem)
        if writer.version >= 3 { writer.write(rootIsTransient) }
        if writer.version >= 6 { writer.write(appArmorProfile) }
        guard writer.version >= 8 else { return }
        writer.write(idRanges)
        writer.write(notice)
        if writer.version >= 9 { writer.write(hooks) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        id = try reader.readText()
        stateFolder = try reader.readText()
        runFolder = try reader.readText()
        cgroups = try CgroupPlacement(from: &reader)
        rootfs = try RootFilesystem(from: &reader)
        rootIsReadOnly = try reader.readBool()
        mounts = try reader.readList()
        files = try reader.readList()
        devices = try reader.readList()
        hostname = try reader.readText()
        domainName = try reader.readText()
        sysctls = try reader.readList()
        maskedPaths = try reader.readTexts()
        readOnlyPaths = try reader.readTexts()
        sharedMemoryBytes = try reader.readUInt64()
        process = try ProcessConfiguration(from: &reader)
        usesInit = try reader.readBool()
        log = try LogConfiguration(from: &reader)
        guard reader.version >= 2 else { return }
        streams = try StandardStreams(from: &reader)
        namespaces = try ContainerNamespaces(from: &reader)
        hasWritableSystem = try reader.readBool()
        if reader.version >= 3 { rootIsTransient = try reader.readBool() }
        if reader.version >= 6 { appArmorProfile = try reader.readText() }
        guard reader.version >= 8 else { return }
        idRanges = try reader.readText()
        notice = try reader.readText()
        if reader.version >= 9 { hooks = try reader.readList() }
    }
}

extension StandardStreams: LaunchCodable {
    private enum Tag: UInt8 {
        case pipes = 0
        case terminal = 1
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .pipes(let input):
            writer.write(Tag.pipes.rawValue)
            writer.write(input.rawValue)
        case .terminal(let size, let takesInput):
            writer.write(Tag.terminal.rawValue)
            writer.write(size)
            writer.write(takesInput)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.readCase(Tag.self) {
        case .pipes: self = .pipes(try reader.readCase())
        case .terminal: self = .terminal(try reader.readOptional(), takesInput: try reader.readBool())
        }
    }
}

extension CgroupPlacement: LaunchCodable {
    public func write(to writer: inout ByteWriter) {
        writer.write(unified)
        writer.write(legacy)
        writer.write(supervisor)
        writer.write(memoryEvents)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        unified = try reader.readOptionalText()
        legacy = try reader.readList()
        supervisor = try reader.readTexts()
        memoryEvents = try reader.readOptionalText()
    }
}

extension RootFilesystem: LaunchCodable {
    private enum Tag: UInt8 {
        case overlay = 0
        case folder = 1
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .overlay(let lower, let upper, let work):
            writer.write(Tag.overlay.rawValue)
            writer.write(lower)
            writer.write(upper)
            writer.write(work)
        case .folder(let path):
            writer.write(Tag.folder.rawValue)
            writer.write(path)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.readCase(Tag.self) {
        case .overlay:
            self = .overlay(lower: try reader.readTexts(), upper: try reader.readText(), work: try reader.readText())
        case .folder:
            self = .folder(try reader.readText())
        }
    }
}

extension LaunchMount: LaunchCodable {
    private enum Tag: UInt8 {
        case bind = 0
        case tmpfs = 1
        /// Since version 2.
        case tmpfsWithSettings = 2
        /// Since version 4.
        case part = 3
        case image = 4
    }

    public func write(to writer: inout ByteWriter) {
        switch kind {
        case .bind(let source, let propagation, let isRecursive):
            writer.write(Tag.bind.rawValue)
            writer.write(source)
            writer.write(propagation.rawValue)
            writer.write(isRecursive)
        case .tmpfs(let sizeBytes, let mode, let settings):
            let isUsual = settings == TmpfsSettings()
            writer.write((isUsual ? Tag.tmpfs : Tag.tmpfsWithSettings).rawValue)
            writer.write(sizeBytes)
            writer.write(mode)
            if !isUsual { settings.write(to: &writer) }
        case .part(let folder, let path):
            writer.write(Tag.part.rawValue)
            writer.write(folder)
            writer.write(path)
        case .image(let layers, let path):
            writer.write(Tag.image.rawValue)
            writer.write(layers)
            writer.write(path)
        }
        writer.write(target)
        writer.write(isReadOnly)
        guard writer.version >= 5 else { return }
        writer.write(yields)
        writer.write(hasWritableMounts)
        if writer.version >= 6 { writer.write(followsLinks) }
        if writer.version >= 9 { writer.write(restrictions.rawValue) }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.readCase(Tag.self) {
        case .bind:
            kind = .bind(
                source: try reader.readText(), propagation: try reader.readCase(), isRecursive: try reader.readBool())
        case .tmpfs:
            kind = .tmpfs(sizeBytes: try reader.readUInt64(), mode: try reader.readUInt32())
        case .tmpfsWithSettings:
            kind = .tmpfs(
                sizeBytes: try reader.readUInt64(), mode: try reader.readUInt32(), try TmpfsSettings(from: &reader))
        case .part: kind = .part(of: try reader.readText(), path: try reader.readText())
        case .image: kind = .image(layers: try reader.readTexts(), path: try reader.readText())
        }
        target = try reader.readText()
        isReadOnly = try reader.readBool()
        guard reader.version >= 5 else { return }
        yields = try reader.readBool()
        hasWritableMounts = try reader.readBool()
        if reader.version >= 6 { followsLinks = try reader.readBool() }
        if reader.version >= 9 { restrictions = Restrictions(rawValue: try reader.readUInt8()) }
    }
}

extension LaunchMount.TmpfsSettings: LaunchCodable {
    public func write(to writer: inout ByteWriter) {
        writer.write(allowsExecution)
        writer.write(allowsSetUserID)
        writer.write(allowsDevices)
        writer.write(user)
        writer.write(group)
        guard writer.version >= 5 else { return }
        writer.write(accessTimes.rawValue)
        writer.write(hasFolderAccessTimes)
        writer.write(options)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init()
        allowsExecution = try reader.readBool()
        allowsSetUserID = try reader.readBool()
        allowsDevices = try reader.readBool()
        user = try reader.readUInt32()
        group = try reader.readUInt32()
        guard reader.version >= 5 else { return }
        accessTimes = try reader.readCase()
        hasFolderAccessTimes = try reader.readBool()
        options = try reader.readList()
    }
}

extension MemoryFile: LaunchCodable {
    public func write(to writer: inout ByteWriter) {
        writer.write(target)
        writer.writePrefixed(bytes: contents)
        writer.write(mode)
        writer.write(user)
        writer.write(group)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        target = try reader.readText()
        contents = Array(try reader.readPrefixedBytes(maximum: LaunchLimits.configurationBytesMax))
        mode = try reader.readUInt32()
        user = try reader.readUInt32()
        group = try reader.readUInt32()
    }
}

extension LaunchDevice: LaunchCodable {
    public func write(to writer: inout ByteWriter) {
        writer.write(path)
        writer.write(isBlock)
        writer.write(major)
        writer.write(minor)
        writer.write(mode)
        guard writer.version >= 5 else { return }
        writer.write(user)
        writer.write(group)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        path = try reader.readText()
        isBlock = try reader.readBool()
        major = try reader.readUInt32()
        minor = try reader.readUInt32()
        mode = try reader.readUInt32()
        let hasOwner = reader.version >= 5
        user = hasOwner ? try reader.readUInt32() : 0
        group = hasOwner ? try reader.readUInt32() : 0
    }
}

extension KeyValue: LaunchCodable {
    public func write(to writer: inout ByteWriter) {
        writer.write(key)
        writer.write(value)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        key = try reader.readText()
        value = try reader.readText()
    }
}

extension ProcessConfiguration: LaunchCodable {
    public func write(to writer: inout ByteWriter) {
        writer.write(arguments)
        writer.write(environment)
        writer.write(user)
        writer.write(groups)
        writer.write(workingDirectory)
        writer.write(capabilities)
        writer.write(noNewPrivileges)
        writer.writePrefixed(bytes: seccompFilter)
        writer.write(limits)
        writer.write(outOfMemoryScoreAdjustment)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        arguments = try reader.readTexts()
        environment = try reader.readTexts()
        user = try reader.readText()
        groups = try reader.readTexts()
        workingDirectory = try reader.readText()
        capabilities = try reader.readUInt64()
        noNewPrivileges = try reader.readBool()
        seccompFilter = Array(try reader.readPrefixedBytes(maximum: LaunchLimits.configurationBytesMax))
        limits = try reader.readList()
        outOfMemoryScoreAdjustment = try reader.readInt32()
    }
}

extension ResourceLimit: LaunchCodable {
    public func write(to writer: inout ByteWriter) {
        writer.write(name)
        writer.write(soft)
        writer.write(hard)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        name = try reader.readText()
        soft = try reader.readUInt64()
        hard = try reader.readUInt64()
    }
}

extension LogConfiguration: LaunchCodable {
    public func write(to writer: inout ByteWriter) {
        writer.write(path)
        writer.write(maximumBytes)
        writer.write(maximumFiles)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        path = try reader.readText()
        maximumBytes = try reader.readUInt64()
        maximumFiles = try reader.readUInt32()
    }
}
