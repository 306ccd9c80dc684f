"""A volume plugin, written from the protocol's document: plugin.py SOCKET FOLDER.

Its volumes are folders of FOLDER/disks. It writes each call as a line to FOLDER/calls, and what it does wrong on purpose stands in
FOLDER/fault: `CALL hang`, `CALL nonsense`, `CALL refuse`, `CALL lie` or `CALL close`.
"""
import http.server
import json
import os
import socketserver
import sys
import time

socket, folder = sys.argv[1:]
volumes = f"{folder}/disks"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def address_string(self):
        return "local"

    def do_POST(self):
        call = self.path.rsplit("/", 1)[-1]
        text = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        # As Go's HTTP server does, which most plugins use.
        if not self.headers.get("Host"):
            self.send_error(400, "missing required Host header")
            return
        request = json.loads(text) if text else {}
        with open(f"{folder}/calls", "a") as calls:
            details = [request.get("Name", ""), request.get("ID", "")[:8], json.dumps(request.get("Opts") or {}, sort_keys=True)]
            calls.write(" ".join([call.split(".")[-1], *details]) + "\n")
        fault = ""
        if os.path.exists(f"{folder}/fault"):
            wrong, kind = open(f"{folder}/fault").read().split()
            fault = kind if call.endswith(wrong) else ""
        if fault == "hang":
            time.sleep(600)
        elif fault == "close":
            self.close_connection = True
        elif fault == "nonsense":
            self.answer(b"<html>not today</html>")
        elif fault == "refuse":
            self.answer(json.dumps({"Err": "the disk is on fire"}).encode())
        elif fault == "lie":
            self.answer(json.dumps({"Mountpoint": "/no/such/folder"}).encode())
        else:
            self.answer(json.dumps(self.work(call, request)).encode())

    def answer(self, body):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def work(self, call, request):
        name = request.get("Name", "")
        path = f"{volumes}/{name}"
        if call == "Plugin.Activate":
            return {"Implements": ["VolumeDriver"]}
        if call == "VolumeDriver.Capabilities":
            return {"Capabilities": {"Scope": "global"}}
        if call == "VolumeDriver.List":
            return {"Volumes": [{"Name": n, "Mountpoint": f"{volumes}/{n}"} for n in sorted(os.listdir(volumes))]}
        if call == "VolumeDriver.Create":
            os.mkdir(path)
            return {"Err": ""}
        if not os.path.isdir(path):
            return {"Err": f"no volume {name}"}
        if call == "VolumeDriver.Get":
            return {"Volume": {"Name": name, "Mountpoint": path, "Status": {"disk": 7}}, "Err": ""}
        if call == "VolumeDriver.Remove":
            os.rename(path, f"{folder}/removed-{name}")
        return {"Mountpoint": path, "Err": ""}


class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    daemon_threads = True


os.makedirs(volumes, exist_ok=True)
if os.path.exists(socket):
    os.unlink(socket)
Server(socket, Handler).serve_forever()
