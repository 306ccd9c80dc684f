import ClusterModel
import Primitives

/// The requests by which the proxy asks a route's ``ForwardAuth`` service.
///
/// A script sends them to a local listener, whose servers are that service's tasks. So the proxy never resolves a name,
/// and a change of those tasks needs no reload.
extension ProxyConfiguration {
    /// Sets `txn.admitted` if the answer's status is 2xx, and copies the named headers to the request. Any other answer
    /// goes to the client.
    ///
    /// The service learns the host by which the route was chosen, and never a client's own statement about its request:
    /// it would judge another request than the one that the task gets.
    static let forwardAuthScript = #"""
        local function set(words)
          local found = {}
          for word in words:gmatch("[^, ]+") do found[word] = true end
          return found
        end
        local framing = "connection content-length keep-alive te trailer transfer-encoding upgrade "
        local of_hop = set(framing)
        local withheld = set(framing .. "expect host x-forwarded-host x-forwarded-method x-forwarded-uri "
          .. "x-original-method x-original-uri x-original-url x-rewrite-url")
        local limit = \#(ProxyLimits.authAnswerBytes)

        local function question(txn, authority, target)
          local host = txn.sf:req_fhdr("host"):lower()
          local lines = {
            "GET " .. target .. " HTTP/1.1", "host: " .. authority, "connection: close",
            "x-forwarded-host: " .. host:match("^[^:]*"):gsub("%.+$", "") .. (host:match("^[^:]*(:%d+)$") or ""),
            "x-forwarded-method: " .. txn.sf:method(), "x-forwarded-uri: " .. txn.sf:pathq(),
          }
          for name, values in pairs(txn.http:req_get_headers()) do
            if not withheld[name:gsub("_", "-")] then
              for index = 0, #values do lines[#lines + 1] = name .. ": " .. values[index] end
            end
          end
          return table.concat(lines, "\r\n") .. "\r\n\r\n"
        end

        -- Returns the status, the headers, and the size of both; nil if they are incomplete or too large.
        local function read_head(socket, interim)
          local status = tonumber((socket:receive("*l") or ""):match("^HTTP/1%.%d (%d%d%d)") or "")
          local headers, size = {}, 0
          while status do
            local line = socket:receive("*l")
            if line == "" and status < 200 then
              if interim == 0 then return nil end
              return read_head(socket, interim - 1)
            end
            if line == "" then return status, headers, size end
            local name, value = (line or ""):match("^([^:]+): *(.*)$")
            if not name or size + #line > limit then return nil end
            name, size = name:lower(), size + #line + \#(ProxyLimits.authHeaderOverheadBytes)
            headers[name] = headers[name] or {}
            table.insert(headers[name], value)
          end
        end

        -- Returns nil if the body is incomplete, or larger than `room`.
        local function read_body(socket, headers, room)
          if not headers["transfer-encoding"] then
            local size = tonumber((headers["content-length"] or {})[1] or "")
            if size and size > 0 and size <= room then return socket:receive(size) end
            return nil
          end
          local body = ""
          while true do
            local size = tonumber((socket:receive("*l") or ""):match("^%x+") or "", 16)
            if size == 0 then return body end
            local chunk = size and size > 0 and #body + size <= room and socket:receive(size + 2)
            if not chunk then return nil end
            body = body .. chunk:sub(1, size)
          end
        end

        local function admit(txn, headers, copied)
          for name in pairs(txn.http:req_get_headers()) do
            if copied[name:gsub("_", "-")] then txn.http:req_del_header(name) end
          end
          for name in pairs(copied) do
            for _, value in ipairs(headers[name] or {}) do txn.http:req_add_header(name, value) end
            -- HAProxy silently omits a header for which the request has no room.
            if txn.f:req_fhdr_cnt(name) ~= #(headers[name] or {}) then return end
          end
          txn:set_var("txn.admitted", true)
        end

        core.register_action("forward_auth", { "http-req" }, function(txn, address, authority, target, copied)
          local socket = core.tcp()
          socket:settimeout(\#(ProxyLimits.authSeconds + 1))
          local status, headers, size
          if socket:connect(address) and socket:send(question(txn, authority, target)) then
            status, headers, size = read_head(socket, \#(ProxyLimits.authInterimAnswers))
          end
          -- A connection to a task is reused only if its answer has been read.
          local body = status and read_body(socket, headers, limit - size)
          socket:close()
          if not status then return end
          if status < 300 then return admit(txn, headers, set(copied)) end
          for name in pairs(of_hop) do headers[name] = nil end
          if not body then headers["content-encoding"] = nil end
          if not body or txn.sf:method() == "HEAD" then body = "" end
          txn:done({ status = status, headers = headers, body = body })
        end, 4)
        """#

    mutating func addAuthListeners() {
        for backend in Set(plan.routes.compactMap { $0.settings.forwardAuth?.backend }).sorted() {
            section("listen \(backend)")
            // Each question has a client connection of its own, and would otherwise open one to a task too.
            add(
                """
                bind abns@\(backend)
                http-reuse always
                timeout server \(ProxyLimits.authSeconds)s
                """)
            lines.append(.servers(backend))
        }
    }

    /// Adds the rules that ask a route's service. HAProxy goes on after a script that fails, so a second rule refuses
    /// all that the script has not admitted.
    ///
    /// - Parameter copiesHeaders: false if the request goes to the tasks of another service.
    mutating func addForwardAuth(of route: ProxyPlan.Route, copiesHeaders: Bool, if condition: String?) {
        guard let auth = route.settings.forwardAuth else { return }
        let copied = (copiesHeaders ? route.settings.forwardAuthHeaders : []).joined(separator: ",") + ","
        let arguments = ["abns@\(auth.backend)", "\(auth.service):\(auth.port)", auth.target, copied]
        addRule("unset-var(txn.admitted)", if: condition)
        addRule("lua.forward_auth " + arguments.map(word).joined(separator: " "), if: condition)
        addRule("deny deny_status 503", if: condition, "!{ var(txn.admitted) -m found }")
    }

    /// Removes the headers in which the route's tasks expect a user's identity, because another route to them gets it
    /// from a ``ForwardAuth`` service. Credentials stay, since tasks check those themselves.
    mutating func removeIdentityHeaders(of route: ProxyPlan.Route) {
        let names = Set(route.otherLogins.flatMap(\.forwardAuthHeaders))
            .subtracting(route.settings.forwardAuthHeaders + ["authorization", "cookie"])
        // CGI reads `_` in a header's name as `-`.
        for name in names.sorted() { add("http-request del-header ^\(name.replacing("-", with: "[-_]"))$ -m reg") }
    }
}

extension ForwardAuth {
    var backend: String { "auth:\(service):\(port)" }
}
