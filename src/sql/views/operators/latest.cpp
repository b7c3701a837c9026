#include <algorithm>

#include "sql/query/latest_rules.hpp"
#include "sql/views/operators/import.hpp"

namespace moldau::views {
namespace {

/// A key's last record in one partition. A removal has no row.
struct key_version : sql::record_place {
  sql::cell_content row = {};

  void append_to(std::string& to) const {
    sql::append_varint(to, static_cast<std::uint32_t>(partition));
    sql::append_varint(to, static_cast<std::uint64_t>(offset));
    sql::append_varint(to, static_cast<std::uint64_t>(timestamp_ms));
    sql::append_cell(to, row);
  }

  static key_version take(std::string_view& from) {
    return {{.partition = static_cast<std::int32_t>(sql::take_varint(from)),
             .offset = static_cast<std::int64_t>(sql::take_varint(from)),
             .timestamp_ms = static_cast<std::int64_t>(sql::take_varint(from))},
            sql::take_cell(from)};
  }
};

/// The row of a key whose versions are in the order of their partitions.
sql::cell_content find_current_row(std::string_view versions, const std::optional<sql::record_place>& truncation) {
  if (versions.empty()) return std::nullopt;
  key_version last = key_version::take(versions);
  while (!versions.empty()) {
    if (const key_version next = key_version::take(versions); next.replaces(last)) last = next;
  }
  return last.is_removed_by(truncation) ? std::nullopt : last.row;
}

/// Turns upserts into removals and additions, by the rules of an ad-hoc `latest`. A removal stays in the state, because
/// an older row of its key may still come from another partition.
class latest_operator final : public row_operator {
 public:
  explicit latest_operator(const operator_setup& setup)
      : source_(setup.self().source), keys_prefix_(setup.state_prefix('k')), truncation_key_(setup.state_prefix('t')) {}

  void step(const step_context& context, std::span<const row_batch* const>, row_batch& out) override {
    std::optional<sql::record_place> truncation;
    if (auto known = context.stored.get(truncation_key_)) truncation = key_version::take(*known);
    for (const input_record& record : context.records) {
      if (record.input != source_) continue;
      key_version version{{record.partition, record.offset, record.timestamp_ms}};
      if (record.kind == input_record::effect::row) version.row = record.row;
      if (version.row && !record.unchanged.empty()) version.row = complete_row(context, record, truncation);
      if (record.kind != input_record::effect::truncation) {
        replace(context, record.key, version, truncation, out);
      } else if (version.is_later_truncation(truncation)) {
        truncate(context, truncation, version, out);
        truncation = version;
      }
    }
  }

  void import_state(const import_context& from) override {
    std::optional<sql::record_place> truncation;
    if (auto known = from.old_state.get(from.old_setup.state_prefix('t'))) {
      const std::string value(*known);
      from.step.stored.put(truncation_key_, value);
      truncation = key_version::take(*known = value);
    }
    const row_converter converter(from.setup.engine, from.old_setup.self().types, from.setup.self().types, 0,
                                  from.how.cells);
    from.for_each_page(from.old_setup.state_prefix('k'), [&](std::span<const import_context::entry> page) {
      row_batch rows;
      for (const auto& [key, versions] : page) {
        for (std::string_view rest = versions; !rest.empty();) {
          if (const sql::cell_content row = key_version::take(rest).row) rows.add(*row, 1);
        }
      }
      rows = converter.convert(std::move(rows));
      row_batch out;
      std::size_t next = 0;
      for (const auto& [key, versions] : page) {
        versions_.clear();
        for (std::string_view rest = versions; !rest.empty();) {
          key_version version = key_version::take(rest);
          if (version.row) version.row = rows.row(next++);
          version.append_to(versions_);
        }
        from.step.stored.put(keys_prefix_ + key, versions_);
        emit_change(std::nullopt, find_current_row(versions_, truncation), out);
      }
      from.emit(std::move(out));
    });
  }

 private:
  static void emit_change(sql::cell_content before, sql::cell_content after, row_batch& out) {
    if (before == after) return;
    if (before) out.add(*before, -1);
    if (after) out.add(*after, 1);
  }

  /// PostgreSQL leaves an unchanged large value out of an update. The result is valid until the next call.
  std::string_view complete_row(const step_context& context, const input_record& record,
                                const std::optional<sql::record_place>& truncation) {
    key_.assign(keys_prefix_).append(record.key);
    sql::cell_content before = find_current_row(context.stored.get(key_).value_or(""), truncation);
    completed_.clear();
    std::string_view rest = record.row;
    for (std::size_t i = 0; !rest.empty(); ++i) {
      const sql::cell_content earlier = before ? sql::take_cell(*before) : std::nullopt;
      const sql::cell_content own = sql::take_cell(rest);
      const bool is_unchanged = std::ranges::binary_search(record.unchanged, i);
      // A large value is never null, so such an earlier row has lacked the column.
      if (is_unchanged && !earlier) {
        throw error{errc::invalid_record,
                    "the update lacks a large value, and the event with that value is gone; set REPLICA IDENTITY FULL "
                    "on the source's table, take a new snapshot, and run the same CREATE OR REPLACE MATERIALIZED VIEW"};
      }
      sql::append_cell(completed_, is_unchanged ? earlier : own);
    }
    return completed_;
  }

  void replace(const step_context& context, std::string_view key, const key_version& version,
               const std::optional<sql::record_place>& truncation, row_batch& out) {
    key_.assign(keys_prefix_).append(key);
    const std::string_view before = context.stored.get(key_).value_or("");
    versions_.clear();
    bool is_placed = false;
    for (std::string_view rest = before; !rest.empty();) {
      const key_version other = key_version::take(rest);
      if (other.partition >= version.partition && !std::exchange(is_placed, true)) version.append_to(versions_);
      if (other.partition != version.partition) other.append_to(versions_);
    }
    if (!is_placed) version.append_to(versions_);
    emit_change(find_current_row(before, truncation), find_current_row(versions_, truncation), out);
    context.stored.put(key_, versions_);
  }

  void truncate(const step_context& context, const std::optional<sql::record_place>& before, const key_version& after,
                row_batch& out) const {
    context.stored.walk(keys_prefix_, end_of_prefix(keys_prefix_), [&](std::string_view, std::string_view versions) {
      emit_change(find_current_row(versions, before), find_current_row(versions, after), out);
      context.check_size(out);
      return true;
    });
    std::string value;
    after.append_to(value);
    context.stored.put(truncation_key_, value);
  }

  std::size_t source_;
  std::string keys_prefix_;
  std::string truncation_key_;
  std::string key_;
  std::string versions_;
  std::string completed_;
};

}  // namespace

std::unique_ptr<row_operator> make_latest(const operator_setup& setup) {
  return std::make_unique<latest_operator>(setup);
}

}  // namespace moldau::views
