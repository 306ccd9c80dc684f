import ClusterModel
import NodeExchange

/// The rules that keep HAProxy from telling an HTTP/2 peer something untrue when the other side disconnects.
///
/// - A client whose task has not answered gets REFUSED_STREAM, which asks it to repeat even a POST. A script answers first.
/// - Before 3.0, a cut response gets END_STREAM. A filter appends a head that HTTP/2 cannot carry, which resets the stream.
/// - Before 3.0, so does a cut upload, which its task can tell only by a Content-Length (RFC 9113, 8.1.1). Other uploads
///   get a connection that is not pooled, which HAProxy closes before it has sent its last frames. It does that to a whole
///   upload too if the response has ended first, so the filter then delays the close.
///
/// Filters and pools are fixed for a backend. So each has a *twin* with the same rules and tasks, and only the requests
/// that need the filter or a new connection pay for it.
extension ProxyConfiguration {
    /// The first version that is known to reset the stream of a cut body.
    private static let resettingVersion = "3.0"
    /// The table in which HAProxy notes that a task has ended a response early, which no sample tells.
    private static let cutsTable = "cuts"
    private static let badGatewayPage =
        "<html><body><h1>502 Bad Gateway</h1>\nThe server returned an invalid or incomplete response.\n</body></html>\n"

    /// The keywords of an HTTP/2 server whose connections carry one request each.
    static let unpooledOptions = "proto h2 sni uuid pool-max-conn 0"

    /// A filter's callback costs half a request, so rules enable it for single streams. A stream's actions run in the
    /// coroutine that has created its filter.
    private static let endingsScript = """
        local streams, running = setmetatable({}, { __mode = "kv" }), coroutine.running
        local html = { ["content-type"] = { "text/html; charset=utf-8" } }
        local too_large = "<html><body><h1>413 Payload Too Large</h1></body></html>"
        local Watch = { id = "watch", flags = filter.FLT_CFG_FL_HTX }
        collectgarbage("setpause", \(ProxyLimits.scriptHeapPercent))

        function Watch.new()
          local stream = { __filter = false }
          streams[running()] = stream
          return stream
        end

        local function watch(part)
          local stream = streams[running()]
          if stream then stream.end_analyze, stream[part] = Watch.end_analyze, true end
          return act.CONTINUE
        end

        -- Samples of a message are nil after its connection has failed.
        local function may_be_cut(stream, txn)
          local has_end = txn.f:internal_htx_has_eom()
          if has_end == 1 then return false end
          return not has_end or not txn.f:capture_req_ver() or txn.res:output() > 0 or txn.f:sc1_http_fail_cnt() ~= 0
            or stream.upload and txn.req:output() == 0 and not txn.res:may_recv()
        end

        local function linger(stream, txn, channel)
          if channel:is_resp() then return end
          local clock = core.now()
          local now = clock.sec * 1000 + clock.usec // 1000
          stream.ended_at = stream.ended_at or now
          local rest = \(ProxyLimits.uploadLingerMilliseconds) - math.abs(now - stream.ended_at)
          if rest <= 0 then return end
          filter.wake_time(rest)
          return filter.WAIT
        end

        local function has_outlasted_response(txn)
          return txn.f:capture_req_ver() and txn.f:capture_res_ver() and (txn.f:sc1_http_fail_cnt() or 0) == 0
            and txn.res:output() == 0
        end

        local function has_rest_of_cut_upload(txn)
          return not txn.f:capture_req_ver() and txn.req:output() > 0 and txn.res:may_recv()
        end

        -- HAProxy marks an interim answer as a message's end too.
        local function has_whole_answer(txn)
          if txn.res:input() == 0 or not txn.http_res:eom() then return false end
          local has_line, line = pcall(txn.http_res.get_stline, txn.http_res)
          return not (has_line and line and tonumber(line.code) < 200)
        end

        -- `done` discards the rest of the request. Without `pcall`, HAProxy would repeat this callback.
        function Watch:end_analyze(txn, channel)
          local status = txn:get_var("txn.status") or 0
          local has_head = status >= 200 or status == 101
          -- After an early failure, only the request's channel gets this call.
          if has_head and not channel:is_resp() then
            if self.ending and status ~= 101 and has_outlasted_response(txn) then return linger(self, txn, channel) end
            return
          end
          self.end_analyze = self.ended_at and linger
          if txn.f:fc_http_major() == 1 then
            if has_rest_of_cut_upload(txn) then pcall(txn.done, txn) end
          elseif not has_head then
            -- If a task answers and declines the rest of an upload, its answer may pass no rule.
            if not has_whole_answer(txn) then pcall(txn.done, txn, { status = -1 }) end
          elseif self.body and may_be_cut(self, txn)
            or self.ending and txn.res:output() == 0 and has_rest_of_cut_upload(txn) then
            pcall(txn.done, txn, { status = -1 })
            -- Restores the status for the access log and the statistics.
            pcall(txn.done, txn, { status = status })
          end
        end

        core.register_filter("watch", Watch, function(class) return class end)
        core.register_action("watch_upload", { "http-req" }, function() return watch("upload") end)
        core.register_action("watch_end", { "http-req" }, function() return watch("ending") end)
        core.register_action("watch_body", { "http-res" }, function() return watch("body") end)

        -- While a rule's condition waits instead, HAProxy drops an answer that arrives together with its connection's end.
        core.register_action("await_answer", { "tcp-res" }, function(txn)
          if txn.res:input() > 0 then return (txn.f:status() or 0) < 200 and watch("head") or act.CONTINUE end
          if txn.res:may_recv() then return act.YIELD end
          local has_client = txn.req:may_recv() or txn.req:output() > 0
          if not has_client then return act.CONTINUE end
          -- Only a call without a reply ends the request's side too.
          pcall(txn.done, txn)
          pcall(txn.done, txn, { status = 502, headers = html, body = page })
          -- HAProxy counts this result as a failure of the task.
          return act.INVALID
        end)

        -- HAProxy calls only the methods that a filter's class has, so routes without `max_body` do not pay for these.
        local Limit = { id = "limit", flags = Watch.flags, new = Watch.new, end_analyze = Watch.end_analyze }

        function Limit:http_headers(_, message)
          if not message:is_resp() then filter.register_data_filter(self, message.channel) end
        end

        -- The bytes that exceed the limit never reach the task, which sees a cut upload.
        function Limit:http_payload(txn, message)
          self.room = self.room - #(message:body() or "")
          if self.room >= 0 then return end
          self.end_analyze = nil
          local has_answer = txn.f:capture_res_ver()
          pcall(txn.done, txn)
          if not has_answer then pcall(txn.done, txn, { status = 413, headers = html, body = too_large }) end
          return 0
        end

        core.register_filter("limit", Limit, function(class) return class end)
        core.register_action("limit_body", { "http-req" }, function(_, bytes)
          local stream = streams[running()]
          if not stream then return act.ERROR end
          stream.room, stream.http_headers, stream.http_payload = tonumber(bytes), Limit.http_headers, Limit.http_payload
          return act.CONTINUE
        end, 1)
        """

    mutating func loadEndingsScript() {
        let page = plan.door.settings.pages[502] ?? Self.badGatewayPage
        load("endings.lua", "local page = \"\(word(page))\"\n" + Self.endingsScript)
    }

    mutating func addCutsTable() {
        section("backend \(Self.cutsTable)")
        add("stick-table type integer size \(ProxyLimits.descriptors) expire 1s store http_fail_cnt")
    }

    /// The condition under which a request goes to the twin.
    static func twinCondition(of route: ProxyPlan.Route) -> String {
        if route.settings.usesHTTP2 { return "!has_safe_end" }
        return route.settings.maxBodyBytes == nil ? "is_http2" : "may_lack_length"
    }

    mutating func addTwinConditions() {
        add(
            """
            acl is_http2 fc_http_major 2
            acl may_lack_length fc_http_major 2
            acl may_lack_length req.fhdr(transfer-encoding) -m found
            .if version_before(\(Self.resettingVersion))
            acl has_safe_end internal.htx.has_eom
            acl has_safe_end req.fhdr(content-length) -m found
            .else
            acl has_safe_end always_true
            .endif
            """)
    }

    mutating func addTwinChoice() {
        for (condition, routes) in Dictionary(grouping: plan.routes, by: Self.twinCondition).sorted(by: {
            $0.key > $1.key
        }) {
            let list = file("\(routes[0].backend).twins.list", routes.map(\.backend))
            let isAmong = "{ var(txn.backend) -m str -f \(list) }"
            // A connection on its way to the splitter has no request to look at.
            let conditions = condition != "is_http2" ? "\(isAmong) \(condition)" : "\(condition) \(isAmong)"
            add("use_backend \(ProxyPlan.twin(of: "%[var(txn.backend)]")) if \(conditions)")
        }
    }

    /// Ends a request with 502 once two tasks have left it unanswered, because it may be what crashes them. `retries`
    /// would also count refused connections, and a silent end would make the client repeat the request.
    ///
    /// HAProxy evaluates these rules for each connection that a task accepts. Their wait ends before the task's timeout,
    /// which keeps its status 504. The second condition never holds: it marks the first attempt.
    private mutating func addAttemptRules() {
        add(
            """
            tcp-response inspect-delay \(ProxyLimits.taskSilenceSeconds - 1)s
            tcp-response content lua.await_answer if { var(txn.sent) -m found } || !{ int(1),set-var(txn.sent) -m found }
            """)
    }

    /// The list in which the proxy notes the backends whose responses it has cut.
    static let cutBackendsFile = "cut.list"
    /// The first version of which all releases are taken to keep an interim answer's end apart from the response's.
    private static let hintingVersion = "3.4"

    /// Notes a response that is marked as ended although its body is incomplete, while an interim answer is still in the
    /// buffer (https://github.com/haproxy/haproxy/issues/3209).
    private mutating func addHintRule() {
        let list = file(Self.cutBackendsFile, [])
        add(
            """
            acl lacks_body res.fhdr(transfer-encoding) -m found
            acl lacks_body res.body_size,sub(txn.arrived) gt 0
            http-response add-acl(\(list)) %[be_name] if { internal.htx_blk.start_line(head) -m beg 'HTTP/1.1 10' } \
            { internal.htx.has_eom } { res.body_len,set-var(txn.arrived) -m found } lacks_body !{ method HEAD } \
            !{ status 101 204 304 } !{ internal.htx_blk.type(tail) -m str HTX_BLK_EOT } !{ be_name -f \(list) }
            """, before: Self.hintingVersion)
    }

    /// Adds a backend's first rules, which a request that was held passes too.
    mutating func addEndingRules(of route: ProxyPlan.Route, isTwin: Bool) {
        let usesHTTP2 = route.settings.usesHTTP2
        addAttemptRules()
        addHintRule()
        guard isTwin || usesHTTP2 else { return }
        let isHTTP2 = usesHTTP2 ? "{ fc_http_major 2 } " : ""
        add("tcp-response content lua.await_answer if \(isHTTP2)!{ method GET HEAD OPTIONS }")
        if route.settings.maxBodyBytes == nil {
            add("filter lua.watch", before: Self.resettingVersion)
        } else {
            add("filter lua.limit")
        }
        var isWatched = "!{ internal.htx.has_eom } \(isHTTP2){ status ge 200 }"
        if !usesHTTP2 {
            // Any other body ends with its connection.
            isWatched += " { res.hdr_names -m reg '(^|,)(content-length|transfer-encoding)(,|$)' }"
        } else if !isTwin {
            // A gRPC call without its trailers has failed.
            isWatched += " !{ res.fhdr(content-type) -m beg application/grpc }"
        }
        add(
            """
            http-request lua.watch_upload unless { internal.htx.has_eom }
            http-response lua.watch_body if \(isWatched)
            http-response track-sc1 rand table \(Self.cutsTable) if \(isWatched) !{ res.fhdr(grpc-status) -m found }
            http-after-response set-var(txn.status) status
            """, before: Self.resettingVersion)
        guard usesHTTP2 else { return }
        // A gRPC call ends with its response.
        let isCall = "{ req.fhdr(content-type) -m beg application/grpc }"
        add("http-request lua.watch_end unless { internal.htx.has_eom } || \(isCall)", before: Self.resettingVersion)
    }
}
