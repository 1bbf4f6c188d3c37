"""Nodes whose connections to each other pass through proxies, so that a test can cut one node off."""

import contextlib
import os
import pathlib
import socket
import subprocess
import threading


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])


class Network:
    """Starts three nodes below DIRECTORY. A cut holds the bytes back, and closes no connection, as a dead link does."""

    def __init__(self, programs: str, directory: str, flags: list[str]) -> None:
        self.changed = threading.Condition()
        self.cut_node: int | None = None
        self.listeners = {node: socket.create_server(("127.0.0.1", 0)) for node in (1, 2, 3)}
        self.url: dict[int, str] = {}
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        addresses = {node: f"127.0.0.1:{listener.getsockname()[1]}" for node, listener in self.listeners.items()}
        ports = {node: free_port() for node in addresses}
        for node, address in addresses.items():
            self.url[node] = f"http://127.0.0.1:{free_port()}"
            self.processes[node] = subprocess.Popen(
                [f"{programs}/quorated", "--dir", f"{directory}/node{node}", "--id", str(node), "--http", self.url[node].removeprefix("http://"),
                 "--members", ",".join(f"{n}={a}" for n, a in addresses.items()), "--listen", f"127.0.0.1:{ports[node]}", "--advertise", address,
                 "--ballast-bytes", "0", *flags], env={**os.environ, "QUORATE_SECRET": "the secret of this test's nodes"}, stderr=subprocess.DEVNULL)
        for node, port in ports.items():
            threading.Thread(target=self.accept, args=(node, port), daemon=True).start()

    def close(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()
        self.cut(None)
        for listener in self.listeners.values():
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def cut(self, node: int | None) -> None:
        with self.changed:
            self.cut_node = node
            self.changed.notify_all()

    def dialler(self, port: int) -> int:
        """Returns the node that owns the local PORT, or 0 if it has closed it."""
        rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
        sockets = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
        for node, process in self.processes.items():
            for link in pathlib.Path(f"/proc/{process.pid}/fd").glob("*"):
                with contextlib.suppress(OSError):
                    if os.readlink(link) in sockets:
                        return node
        return 0

    def accept(self, node: int, port: int) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, (_, source) = self.listeners[node].accept()
                threading.Thread(target=self.relay, args=(client, port, {node, self.dialler(source)}), daemon=True).start()

    def relay(self, client: socket.socket, port: int, ends: set[int]) -> None:
        with client, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as server:
            threading.Thread(target=self.carry, args=(server, client, ends), daemon=True).start()
            self.carry(client, server, ends)

    def carry(self, source: socket.socket, target: socket.socket, ends: set[int]) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                data = source.recv(65536)
                with self.changed:
                    self.changed.wait_for(lambda: self.cut_node not in ends)
                if not data:
                    target.shutdown(socket.SHUT_RDWR)
                    return
                target.sendall(data)
