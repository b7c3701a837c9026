#include "streams/runtime/live/transaction_journal.hpp"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <optional>

namespace moldau::streams {
namespace {

/// Topic, key, value and each header's name and value follow it, each as a `journal_length` and its bytes.
struct journal_entry {
  std::optional<partition_id> partition;
  std::optional<std::int64_t> timestamp_ms;
  std::size_t headers = 0;
};

/// -1 stands for null.
using journal_length = std::ptrdiff_t;

std::size_t journal_size_of(std::optional<bytes_view> bytes) {
  return sizeof(journal_length) + (bytes ? bytes->size() : 0);
}

void write_to_journal(std::byte*& at, std::optional<bytes_view> bytes) {
  const journal_length length = bytes ? std::ssize(*bytes) : -1;
  std::memcpy(at, &length, sizeof(length));
  at += sizeof(length);
  if (bytes) at = std::ranges::copy(*bytes, at).out;
}

std::optional<bytes_view> read_from_journal(const std::byte*& at) {
  journal_length length = 0;
  std::memcpy(&length, at, sizeof(length));
  at += sizeof(length);
  if (length < 0) return std::nullopt;
  at += length;
  return bytes_view(at - length, static_cast<std::size_t>(length));
}

}  // namespace

void transaction_journal::add(const client::outgoing_record& record) {
  std::size_t added = sizeof(journal_entry) + journal_size_of(as_bytes(record.topic)) + journal_size_of(record.key) +
                      journal_size_of(record.value);
  for (const header_view& each : record.headers)
    added += journal_size_of(as_bytes(each.key)) + journal_size_of(each.value);
  if (bytes_.size() < size_ + added) bytes_.resize(std::max(size_ + added, bytes_.size() * 3 / 2));
  std::byte* at = bytes_.data() + size_;
  size_ += added;
  const journal_entry entry{record.partition, record.timestamp_ms, record.headers.size()};
  std::memcpy(at, &entry, sizeof(entry));
  at += sizeof(entry);
  write_to_journal(at, as_bytes(record.topic));
  write_to_journal(at, record.key);
  write_to_journal(at, record.value);
  for (const header_view& each : record.headers) {
    write_to_journal(at, as_bytes(each.key));
    write_to_journal(at, each.value);
  }
}

void transaction_journal::for_each(const std::function<void(const client::outgoing_record&)>& take) const {
  std::vector<header_view> headers;
  for (const std::byte* at = bytes_.data(); at != bytes_.data() + size_;) {
    journal_entry entry;
    std::memcpy(&entry, at, sizeof(entry));
    at += sizeof(entry);
    client::outgoing_record record{.partition = entry.partition, .timestamp_ms = entry.timestamp_ms};
    record.topic = as_text(*read_from_journal(at));
    record.key = read_from_journal(at);
    record.value = read_from_journal(at);
    headers.resize(entry.headers);
    for (header_view& each : headers) {
      each.key = as_text(*read_from_journal(at));
      each.value = read_from_journal(at);
    }
    record.headers = headers;
    take(record);
  }
}

}  // namespace moldau::streams
