"""Logs through the OpenTelemetry SDK and its exporters: otlp_logs.py HTTP_URL GRPC_ADDRESS TENANT [TOKEN]

Sends one record of each kind by HTTP (gzip) and by gRPC (gzip), and fails unless all were taken.
"""

import sys
import time
from collections.abc import Sequence

import grpc
from opentelemetry._logs import LogRecord, SeverityNumber
from opentelemetry.exporter.otlp.proto.grpc._log_exporter import OTLPLogExporter as GrpcExporter
from opentelemetry.exporter.otlp.proto.http import Compression
from opentelemetry.exporter.otlp.proto.http._log_exporter import OTLPLogExporter as HttpExporter
from opentelemetry.sdk._logs import LoggerProvider, ReadableLogRecord
from opentelemetry.sdk._logs.export import BatchLogRecordProcessor, LogRecordExporter, LogRecordExportResult
from opentelemetry.sdk.resources import Resource
from opentelemetry.util.types import AnyValue


class Watched:
    """An exporter that remembers whether all it sent was taken."""

    def __init__(self, exporter: LogRecordExporter) -> None:
        self.exporter = exporter
        self.results: list[str] = []

    def export(self, batch: Sequence[ReadableLogRecord]) -> LogRecordExportResult:
        result = self.exporter.export(batch)
        self.results.append(result.name)
        return result

    def __getattr__(self, name: str) -> object:
        return getattr(self.exporter, name)


def send(exporter: LogRecordExporter, by: str) -> None:
    watched = Watched(exporter)
    resource = Resource({"service.name": f"shop-{by}", "k8s.pod.name": "pod-1", "host.name": "h1"})
    provider = LoggerProvider(resource=resource)
    provider.add_log_record_processor(BatchLogRecordProcessor(watched))
    logger = provider.get_logger("checkout", "1.2")

    def emit(body: AnyValue, **fields: object) -> None:
        logger.emit(LogRecord(timestamp=time.time_ns(), body=body, **fields))

    emit("order placed", severity_number=SeverityNumber.WARN, severity_text="WARN", attributes={"http.method": "GET", "code": 200})
    emit({"event": "paid", "items": ["a", 1]}, attributes={"cart": {"size": 2}})
    emit("shipped", event_name="order.shipped")
    provider.shutdown()
    if watched.results != ["SUCCESS"]:
        sys.exit(f"{by}: {watched.results}")


def main() -> None:
    http_url, grpc_address, tenant, *token = sys.argv[1:]
    headers = {"x-scope-orgid": tenant}
    if token:
        headers["authorization"] = f"Bearer {token[0]}"
    send(HttpExporter(endpoint=f"{http_url}/otlp/v1/logs", headers=headers, compression=Compression.Gzip), "http")
    send(GrpcExporter(endpoint=grpc_address, insecure=True, headers=headers, compression=grpc.Compression.Gzip), "grpc")


main()
