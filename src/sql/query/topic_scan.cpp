#include "sql/query/topic_scan.hpp"

#include <fmt/format.h>

#include <fmt/ranges.h>
#include <atomic>
#include <set>

#include "sql/query/partition_reader.hpp"

namespace moldau::sql {
namespace {

/// Limits the memory of a batch of large records.
constexpr std::size_t batch_bytes_max = std::size_t{4} << 20U;

struct topic_scan final : table_scan, std::enable_shared_from_this<topic_scan> {
  std::size_t readers_max() const override { return parts.size(); }
  std::unique_ptr<batch_reader> add_reader() override;

  std::shared_ptr<read_context> context;
  std::shared_ptr<const topic_layout> layout;
  row_options rows;
  std::vector<scan_part> parts;
  std::atomic<std::size_t> next_part = 0;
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
        if (!record->value) scan_->context->note_tombstone();
        bytes += record->value.value_or(bytes_view()).size();
        const auto appended = rows_.append(part_->range.partition.partition, *record);
        if (!appended) {
          if (rows_.has_misfit()) scan_->context->note_misfit();
          MOLDAU_TRY(scan_->context->skip_record(part_->range.partition, record->offset, appended.error()));
        }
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
    records_.emplace(*scan_->context, part_->range);
    return true;
  }

  bool take_offset(offset at) {
    if (wanted_.empty() || wanted_.front() != at) return part_->offsets.empty();
    wanted_ = wanted_.subspan(1);
    return true;
  }

  result<void> finish_part() {
    records_.reset();
    if (wanted_.empty()) return {};
    return fail(errc::offset_out_of_range,
                fmt::format("compaction or retention removed offset {} of {} during the query; run it again",
                            wanted_.front().value(), describe_partition(part_->range.partition)));
  }

  std::shared_ptr<topic_scan> scan_;
  row_decoder rows_;
  const scan_part* part_ = nullptr;
  std::span<const offset> wanted_;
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
