#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <limits>

#include "admin/cli/commands.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "core/bytes/endian.hpp"
#include "core/wire/record_reader.hpp"
#include "server/offline/describe.hpp"
#include "server/offline/segment_walk.hpp"
#include "server/raft/snapshot.hpp"
#include "server/storage/checkpoint_file.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/offset_index.hpp"
#include "server/storage/producer_state.hpp"
#include "server/storage/time_index.hpp"
#include "server/storage/txn_index.hpp"

namespace moldau::cli {

namespace {

/// "orders-3" of ".../orders-3/00000000000000000000.log".
std::string folder_name(const std::string& path) {
  const std::string folder = rt::parent_path(path);
  return folder.substr(folder.rfind('/') + 1);
}

offline::record_kind kind_for(const log_arguments& told, const std::string& path) {
  if (told.decoder == "metadata") return offline::record_kind::metadata;
  if (told.decoder == "offsets") return offline::record_kind::groups;
  if (told.decoder == "text") return offline::record_kind::text;
  if (path.ends_with(".checkpoint")) return offline::record_kind::metadata;
  const auto partition = storage::parse_partition_directory_name(folder_name(path));
  return partition ? offline::kind_of_topic(partition->topic) : offline::record_kind::text;
}

json batch_json(std::uint64_t position, const wire::batch_view& batch) {
  json out = {{"position", position},
              {"size", batch.size_bytes()},
              {"base_offset", batch.base_offset().value()},
              {"last_offset", batch.last_offset().value()},
              {"magic", batch.magic()},
              {"codec", wire::name(batch.compression())},
              {"max_timestamp", batch.max_timestamp_ms()},
              {"leader_epoch", batch.leader_epoch().value()},
              {"crc_ok", batch.is_crc_ok()}};
  if (const auto count = batch.record_count()) out["records"] = *count;
  if (batch.has_producer_id()) {
    out["producer_id"] = batch.producer_id().value();
    out["producer_epoch"] = batch.producer_epoch().value();
    out["base_sequence"] = batch.base_sequence();
  }
  if (batch.is_transactional()) out["transactional"] = true;
  if (batch.is_control()) out["control"] = true;
  return out;
}

std::string batch_line(std::uint64_t position, const wire::batch_view& batch) {
  const auto count = batch.record_count();
  std::string out = fmt::format(
      "at {:>10}  offsets {}..{}  {} records  {} bytes  {}  epoch {}  {}", position, batch.base_offset().value(),
      batch.last_offset().value(), count ? std::to_string(*count) : "?", batch.size_bytes(),
      wire::name(batch.compression()), batch.leader_epoch().value(), show_timestamp(batch.max_timestamp_ms()));
  if (batch.has_producer_id()) {
    out += fmt::format("  producer {}/{} from {}", batch.producer_id().value(), batch.producer_epoch().value(),
                       batch.base_sequence());
  }
  if (batch.is_transactional()) out += "  transactional";
  if (batch.is_control()) out += "  control";
  if (!batch.is_crc_ok()) out += "  WRONG CHECKSUM";
  return out;
}

/// Takes a row of a file that holds no batches: its fields in their order.
using row_sink = std::function<result<void>(json)>;

/// Calls `each` with the entries of an index, behind which a file that is appended to holds zeros.
result<void> each_entry(bytes_view content, std::size_t size,
                        const std::function<result<void>(const std::byte*)>& each) {
  for (; content.size() >= size; content = content.subspan(size)) {
    if (std::ranges::all_of(content.first(size), [](std::byte b) { return b == std::byte{0}; })) return {};
    MOLDAU_TRY(each(content.data()));
  }
  if (content.empty()) return {};
  return fail(errc::malformed, fmt::format("{} bytes after the last whole entry", content.size()));
}

/// Entries of indexes are relative to the offset that their file is named by.
result<offset> base_of(std::string_view name, std::string_view suffix) {
  if (const auto base = storage::parse_segment_file_name(name, suffix)) return *base;
  return fail(errc::invalid_argument, "its name should be 20 digits");
}

result<void> offset_index(std::string_view name, bytes_view content, const row_sink& put) {
  MOLDAU_TRY_ASSIGN(const offset base, base_of(name, storage::names::offset_index));
  return each_entry(content, storage::offset_index::entry_size, [&](const std::byte* entry) {
    return put({{"offset", base.value() + bytes::load_be<std::int32_t>(entry)},
                {"position", bytes::load_be<std::int32_t>(entry + 4)}});
  });
}

result<void> time_index(std::string_view name, bytes_view content, const row_sink& put) {
  MOLDAU_TRY_ASSIGN(const offset base, base_of(name, storage::names::time_index));
  return each_entry(content, storage::time_index::entry_size, [&](const std::byte* entry) {
    return put({{"timestamp", bytes::load_be<std::int64_t>(entry)},
                {"offset", base.value() + bytes::load_be<std::int32_t>(entry + 8)}});
  });
}

result<void> aborted_transactions(std::string_view /*name*/, bytes_view content, const row_sink& put) {
  const auto entries = storage::parse_txn_index(content);
  for (const storage::aborted_entry& entry : entries) {
    MOLDAU_TRY(put({{"producer_id", entry.producer_id.value()},
                    {"first_offset", entry.first_offset.value()},
                    {"last_offset", entry.last_offset.value()},
                    {"last_stable_offset", entry.last_stable_offset.value()}}));
  }
  if (entries.size() * storage::aborted_entry::size == content.size()) return {};
  return fail(errc::malformed,
              fmt::format("entry {} is cut short, out of order or of an unknown version", entries.size()));
}

result<void> producers(std::string_view /*name*/, bytes_view content, const row_sink& put) {
  storage::producer_state state;
  // Nobody is left out for having been silent.
  MOLDAU_TRY(state.load_snapshot(content, offset(0), 0, std::numeric_limits<std::int64_t>::max()));
  for (const storage::producer_description& told : state.describe()) {
    json row = {{"producer_id", told.producer_id.value()},
                {"producer_epoch", told.producer_epoch.value()},
                {"coordinator_epoch", told.coordinator_epoch},
                {"last_timestamp", told.last_timestamp_ms}};
    if (told.current_txn_start_offset != no_offset) {
      row["current_txn_first_offset"] = told.current_txn_start_offset.value();
    }
    // A snapshot has the last batch only, and none where the producer's last word was a marker of a new epoch.
    if (const auto& producer = *state.find(told.producer_id); producer.batch_count > 0) {
      const auto& last = producer.batches.front();
      row["first_sequence"] = last.first_sequence();
      row["last_sequence"] = last.last_sequence;
      row["last_offset"] = last.last_offset.value();
      row["offset_delta"] = last.offset_delta;
    }
    MOLDAU_TRY(put(std::move(row)));
  }
  return {};
}

/// The rows as they stand: a log leaves out those that contradict others.
result<void> leader_epochs(std::string_view /*name*/, bytes_view content, const row_sink& put) {
  MOLDAU_TRY_ASSIGN(const auto rows, storage::parse_checkpoint(as_text(content)));
  for (const std::string_view row : rows) {
    const auto numbers = storage::split_numbers(row);
    if (numbers.size() != 2)
      return fail(errc::malformed, fmt::format("the line '{}' isn't an epoch and an offset", row));
    MOLDAU_TRY(put({{"leader_epoch", numbers[0]}, {"start_offset", numbers[1]}}));
  }
  return {};
}

result<void> partition_offsets(std::string_view /*name*/, bytes_view content, const row_sink& put) {
  MOLDAU_TRY_ASSIGN(const auto offsets, storage::parse_offset_checkpoint(as_text(content)));
  for (const auto& [of, at] : offsets) {
    MOLDAU_TRY(put({{"topic", of.topic}, {"partition", of.partition.value()}, {"offset", at.value()}}));
  }
  return {};
}

result<void> partition_metadata(std::string_view /*name*/, bytes_view content, const row_sink& put) {
  MOLDAU_TRY_ASSIGN(const topic_id id, storage::parse_partition_metadata(as_text(content)));
  return put({{"topic_id", id.to_string()}});
}

/// The files that hold rows, by how their names end.
struct row_file {
  std::string_view suffix;
  result<void> (*read)(std::string_view name, bytes_view content, const row_sink& put);
};
constexpr std::array row_files = {
    row_file{.suffix = storage::names::offset_index, .read = offset_index},
    row_file{.suffix = storage::names::time_index, .read = time_index},
    row_file{.suffix = storage::names::txn_index, .read = aborted_transactions},
    row_file{.suffix = storage::names::snapshot, .read = producers},
    row_file{.suffix = storage::names::leader_epochs, .read = leader_epochs},
    row_file{.suffix = storage::names::partition_metadata, .read = partition_metadata},
    // Recovery points, log starts, high watermarks, cleaner offsets.
    row_file{.suffix = "-offset-checkpoint", .read = partition_offsets},
};

class dumper {
 public:
  dumper(const context& in, const log_arguments& told)
      : files_(*in.given->files), told_(told), json_(in.output == output_form::json) {}

  /// The exit code.
  int file(const std::string& path) {
    if (!json_) fmt::print("{}\n", path);
    if (path.ends_with(".log") || path.ends_with(".checkpoint")) return segment(path);
    for (const row_file& kind : row_files) {
      if (path.ends_with(kind.suffix)) return rows(path, kind);
    }
    return report_usage(
        fmt::format("{}: only folders, .log, .index, .timeindex, .txnindex, .snapshot and .checkpoint files, "
                    "partition.metadata, leader-epoch-checkpoint and offset checkpoints are dumped",
                    path));
  }

  int path(const std::string& path) {
    const auto entries = files_.list(path);
    if (!entries) {
      if (!files_.exists(path)) return report({errc::not_found, fmt::format("{}: there is no such file", path)});
      return file(path);
    }
    int code = exit_ok;
    bool has_any = false;
    for (const auto& entry : *entries) {
      if (entry.name.ends_with(".log") || raft::parse_snapshot_file_name(entry.name)) {
        has_any = true;
        code = std::max(code, file(rt::join_path(path, entry.name)));
      }
    }
    if (!has_any) {
      return report({errc::not_found, fmt::format("{}: no segments in it; name a partition's folder or a file", path)});
    }
    return code;
  }

 private:
  int segment(const std::string& path) {
    const auto kind = kind_for(told_, path);
    std::size_t damaged = 0;
    const auto end =
        offline::walk_segment(files_, path, [&](std::uint64_t position, const wire::batch_view& batch) -> result<void> {
          json shown;
          if (json_) {
            shown = batch_json(position, batch);
            shown["file"] = path;
          } else {
            MOLDAU_TRY(io::write_out(batch_line(position, batch) + "\n"));
          }
          if (!batch.is_crc_ok()) {
            ++damaged;
          } else if (told_.records) {
            MOLDAU_TRY(records(batch, kind, shown));
          }
          return json_ ? io::write_out(to_line(shown) + "\n") : result<void>();
        });
    if (!end) return end.error().code == errc::closed ? exit_ok : report(end.error());
    if (end->whole_bytes < end->size_bytes) {
      return report({errc::corrupt_message,
                     fmt::format("{}: {} bytes after the last whole batch", path, end->size_bytes - end->whole_bytes)});
    }
    if (damaged > 0) {
      return report({errc::corrupt_message,
                     fmt::format("{}: {} with a wrong checksum{}", path, counted(damaged, "batch", "batches"),
                                 told_.records ? ", whose records aren't shown" : "")});
    }
    return exit_ok;
  }

  result<void> records(const wire::batch_view& batch, offline::record_kind kind, json& into) {
    MOLDAU_TRY_ASSIGN(auto reader, wire::record_reader::open(batch, codecs_));
    record_view record;
    if (json_) into["contents"] = json::array();
    while (true) {
      MOLDAU_TRY_ASSIGN(const bool more, reader.next(record));
      if (!more) return {};
      const auto shown = offline::show(kind, record, batch.is_control());
      if (json_) {
        json entry = {{"offset", record.offset.value()}, {"timestamp", record.timestamp_ms}};
        entry["key"] = json::parse(shown.key, nullptr, false);
        entry["value"] = json::parse(shown.value, nullptr, false);
        for (const header_view& header : record.headers) {
          entry["headers"].push_back(json::array({header.key, text_or_null(header.value)}));
        }
        into["contents"].push_back(std::move(entry));
        continue;
      }
      std::string line = fmt::format("  {}  {}  key {}  value {}", record.offset.value(),
                                     show_timestamp(record.timestamp_ms), shown.key, shown.value);
      for (const header_view& header : record.headers) {
        line += fmt::format("  {}={}", to_line(header.key), to_line(text_or_null(header.value)));
      }
      MOLDAU_TRY(io::write_out(line + "\n"));
    }
  }

  int rows(const std::string& path, const row_file& kind) {
    const auto content = files_.read_file(path);
    if (!content) return report(content.error());
    const auto done = kind.read(path.substr(path.rfind('/') + 1), *content, [&](json row) {
      if (json_) {
        row["file"] = path;
        return io::write_out(to_line(row) + "\n");
      }
      std::string line;
      for (const auto& [name, value] : row.items()) {
        if (!line.empty()) line += "  ";
        line += fmt::format("{} {}", name, value.is_string() ? value.get<std::string>() : to_line(value));
      }
      return io::write_out(line + "\n");
    });
    return done || done.error().code == errc::closed ? exit_ok : report(done.error(), path);
  }

  rt::file_system& files_;
  const log_arguments& told_;
  bool json_;
  wire::codec_context codecs_;
};

}  // namespace

int log_dump(const context& in, const log_arguments& told) {
  dumper out(in, told);
  int code = exit_ok;
  for (const std::string& path : told.paths) code = std::max(code, out.path(path));
  static_cast<void>(io::flush_out());
  return code;
}

}  // namespace moldau::cli
