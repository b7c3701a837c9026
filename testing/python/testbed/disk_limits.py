"""The limits of a rented disk: bytes and operations a second, and the time of a flush."""

import dataclasses

# Clouds count adjacent requests as one operation, up to this size.
OPERATION_BYTES_MAX = 256 * 1024
FLUSH_SECONDS = 0.001
# A disk that was idle may catch up on this much time.
BURST_SECONDS = 0.02


@dataclasses.dataclass
class DiskLimits:
    """Both limits are token buckets, which reads and writes share."""

    bytes_per_second: float
    operations_per_second: float
    # Totals so far.
    transferred_bytes: int = 0
    operations: int = 0
    flushes: int = 0

    _bytes_paid_at: float = 0
    _operations_paid_at: float = 0
    _operation: range | None = None

    def transfer(self, position: int, size: int, now: float) -> float:
        """Returns the seconds that the request has to wait."""
        last = self._operation
        if last is not None and last.stop == position and len(last) + size <= OPERATION_BYTES_MAX:
            self._operation = range(last.start, position + size)
        else:
            self._operation = range(position, position + size)
            self.operations += 1
            self._operations_paid_at = max(self._operations_paid_at, now - BURST_SECONDS) + 1 / self.operations_per_second
        self.transferred_bytes += size
        self._bytes_paid_at = max(self._bytes_paid_at, now - BURST_SECONDS) + size / self.bytes_per_second
        return max(self._bytes_paid_at, self._operations_paid_at, now) - now

    def flush(self) -> float:
        self._operation = None
        self.flushes += 1
        return FLUSH_SECONDS
