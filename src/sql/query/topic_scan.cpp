#include "sql/query/topic_scan.hpp"

#include <fmt/format.h>

#include <fmt/ranges.h>
#include <atomic>
#include <map>
#include <set>

#include "sql/query/partition_reader.hpp"

namespace moldau::sql {
namespace {

/// Limits the memory of a batch of large records.
constexpr std::size_t batch_bytes_max = std::size_t{4} << 20U;
/// For the values that wait for a later update of their row.
constexpr std::size_t earlier_bytes_max = std::size_t{1} << 30U;

struct topic_scan final : table_scan, std::enable_shared_from_this<topic_scan> {
  std::size_t readers_max() const override { return parts.size(); }
  std::unique_ptr<batch_reader> add_reader() override;

  std::shared_ptr<read_context> context;
  std::shared_ptr<const topic_layout> layout;
  row_options rows;
  std::vector<scan_part> parts;
  std::atomic<std::size_t> next_part = 0;
  std::atomic<std::size_t> earlier_bytes = 0;
};

class topic_batch_reader final : public batch_reader {
 public:
  explicit topic_batch_reader(std::shared_ptr<topic_scan> scan)
      : scan_(std::move(scan)), rows_(*scan_->layout, scan_->rows) {}

  result<std::span<const column_buffer>> read(std::size_t rows_max) override {
    rows_.clear();
    for (std::size_t bytes = 0; rows_.size() < rows_max && (rows_.size() == 0 || bytes < batch_bytes_max);) {
      // A batch ends with its partition, so that a LIMIT needn't wait for the others.
      if (!records_ && (rows_.size() > 0 || !claim_part())) break;
      MOLDAU_TRY_ASSIGN(const record_view* const record, records_->next());
      if (record == nullptr) {
        MOLDAU_TRY(finish_part());
      } else if (take_offset(record->offset)) {
        // Without that record, the row could get an outdated value.
        if (!earlier_.empty() && earlier_.front().first < record->offset) return refuse_removed(earlier_.front().first);
        if (!record->value) scan_->context->note_tombstone();
        bytes += record->value.value_or(bytes_view()).size();
        const auto earlier = earlier_values_.extract(record->offset);
        const std::size_t earlier_bytes = earlier ? earlier.mapped().size_bytes : 0;
        bytes += earlier_bytes;
        scan_->earlier_bytes -= earlier_bytes;
        const auto appended =
            rows_.append(part_->range.partition.partition, *record, earlier ? &earlier.mapped() : nullptr);
        if (!appended) {
          if (rows_.has_misfit()) scan_->context->note_misfit();
          MOLDAU_TRY(scan_->context->skip_record(part_->range.partition, record->offset, appended.error()));
        }
      } else if (!earlier_.empty()) {
        MOLDAU_TRY(remember(*record));
      }
    }
    if (part_ != nullptr) warn_of_migrations(part_->range.partition.topic);
    return rows_.buffers();
  }

 private:
  void warn_of_migrations(const std::string& topic) {
    std::set<std::string> backfilled = rows_.backfilled_columns();
    for (const column* const renamed : rows_.renamed_columns()) {
      std::vector<std::string> others;
      for (const std::string& name : renamed->history.possible_names) others.push_back(quote_name(name));
      scan_->context->warn_once(
          fmt::format("{0} is null for the rows of '{1}' whose event lacks that column, which may have been renamed; "
                      "if it is the same "
                      "as {2}, coalesce({0}, {3}) has all its values",
                      quote_name(renamed->name), topic, fmt::join(others, " and "), fmt::join(others, ", ")));
    }
    for (const column_buffer& buffer : rows_.buffers()) {
      const column& chosen = buffer.type();
      if (!scan_->rows.is_current_table || !chosen.history.was_dropped || chosen.history.reused_after_ms) continue;
      if (!scan_->rows.needs_all_fields && chosen.history.possible_names.empty()) {
        scan_->context->warn_once(
            fmt::format("the table of '{}' no longer has the column {}, so only older rows have values in it", topic,
                        quote_name(chosen.name)));
      }
      backfilled.erase(chosen.name);
    }
    for (const std::string& name : rows_.reused_columns()) {
      scan_->context->warn_once(
          fmt::format("the table of '{}' has had two columns named {}, and older rows have the values of the first; "
                      "take a new snapshot",
                      topic, quote_name(name)));
    }
    for (const std::string& name : backfilled) {
      scan_->context->warn_once(
          fmt::format("{} is null for the rows of '{}' whose last event lacks that column; if it was added with a "
                      "default, the table has a value there, so take a new snapshot or use coalesce",
                      quote_name(name), topic));
    }
  }

  bool claim_part() {
    const std::size_t index = scan_->next_part++;
    if (index >= scan_->parts.size()) return false;
    part_ = &scan_->parts[index];
    wanted_ = part_->offsets;
    earlier_ = part_->earlier;
    records_.emplace(*scan_->context, part_->range);
    return true;
  }

  bool take_offset(offset at) {
    if (wanted_.empty() || wanted_.front() != at) return part_->offsets.empty();
    wanted_ = wanted_.subspan(1);
    return true;
  }

  /// Keeps the record's values if a later update of its row lacks one.
  result<void> remember(const record_view& record) {
    if (record.offset < earlier_.front().first) return {};
    if (record.offset > earlier_.front().first) return refuse_removed(earlier_.front().first);
    earlier_values& kept = earlier_values_[earlier_.front().second];
    earlier_ = earlier_.subspan(1);
    scan_->earlier_bytes -= kept.size_bytes;
    MOLDAU_TRY(rows_.remember(record, kept));
    if ((scan_->earlier_bytes += kept.size_bytes) <= earlier_bytes_max) return {};
    return fail(
        errc::invalid_request,
        fmt::format("updates in '{}' lack over 1 GiB of large values; leave those columns out, query a "
                    "materialized view of the table, or set REPLICA IDENTITY FULL on it and take a new snapshot",
                    part_->range.partition.topic));
  }

  result<void> finish_part() {
    records_.reset();
    return wanted_.empty() ? result<void>() : refuse_removed(wanted_.front());
  }

  std::unexpected<error> refuse_removed(offset at) const {
    return fail(errc::offset_out_of_range,
                fmt::format("compaction or retention removed offset {} of {} during the query; run it again",
                            at.value(), describe_partition(part_->range.partition)));
  }

  std::shared_ptr<topic_scan> scan_;
  row_decoder rows_;
  const scan_part* part_ = nullptr;
  std::span<const offset> wanted_;
  std::span<const std::pair<offset, offset>> earlier_;
  /// By the offset of the wanted record.
  std::map<offset, earlier_values> earlier_values_;
  std::optional<partition_reader> records_;
};

std::unique_ptr<batch_reader> topic_scan::add_reader() {
  return std::make_unique<topic_batch_reader>(shared_from_this());
}

}  // namespace

std::shared_ptr<table_scan> make_topic_scan(std::shared_ptr<read_context> context,
                                            std::shared_ptr<const topic_layout> layout, row_options rows,
                                            std::vector<scan_part> parts) {
  std::erase_if(parts, [](const scan_part& part) { return part.range.size() == 0; });
  for (const scan_part& part : parts) {
    context->add_progress(0, part.range.size());
    context->note_scan(part.range);
  }
  auto scan = std::make_shared<topic_scan>();
  scan->context = std::move(context);
  scan->layout = std::move(layout);
  scan->rows = std::move(rows);
  scan->parts = std::move(parts);
  return scan;
}

}  // namespace moldau::sql
