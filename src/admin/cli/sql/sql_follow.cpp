#include <fmt/format.h>

#include <map>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_line_editor.hpp"
#include "admin/cli/sql/live_table.hpp"
#include "admin/cli/sql/view_commands.hpp"
#include "admin/cli/text/table.hpp"
#include "sql/views/runner/memory_state.hpp"
#include "sql/views/runner/view_loop.hpp"

namespace moldau::cli {
namespace {

constexpr std::size_t follow_bytes_max = std::size_t{1} << 30U;
constexpr std::size_t follow_buffer_bytes_max = std::size_t{8} << 20U;

/// Shows a live table, or prints a line for each change.
class follow_output final : public views::destination {
 public:
  follow_output(const view_session& with, const views::plan& plan, const views::memory_state& state)
      : with_(with), state_(state), has_keys_(plan.key != views::key_kind::none) {
    if (with.arguments.output == "table" && io::writes_to_terminal()) table_.emplace(plan);
  }

  result<void> write(std::vector<views::result_change> changes) override {
    for (views::result_change& change : changes) {
      if (table_) {
        table_->apply(change);
      } else if (!has_keys_) {
        lines_.append(change.value.value()) += '\n';
      } else if (is_loaded_) {
        add_line(change.key, change.value.value_or("null"));
      } else {
        hold_change(std::move(change));
      }
    }
    return {};
  }

  result<void> check_skipping(const views::bad_record& bad) const override {
    if (with_.arguments.skips_bad_records && !bad.is_valid) return {};
    if (bad.is_misfit)
      return fail(errc::invalid_record,
                  bad.message + "\n  start the query again with --sample-all, so that its types include this record");
    return fail(errc::invalid_record, bad.message + "\n  --skip-bad-records skips such records");
  }

  result<void> skip(const views::bad_record& bad) override {
    if (skipped_++ == 0) first_skipped_ = bad.message;
    if (skipped_ == 1 && !table_) with_.reading.on_warning("skipping bad records, such as this one: " + bad.message);
    return {};
  }

  result<void> commit(const views::progress& reached) override {
    if (state_.size_bytes() + held_bytes_ + (table_ ? table_->size_bytes() : 0) > follow_bytes_max) {
      return fail(errc::invalid_request,
                  "the query's state exceeds the 1 GiB that --follow may take; narrow the query, or use CREATE "
                  "MATERIALIZED VIEW, which keeps its state on disk");
    }
    if (!reached.is_loaded && has_keys_) return {};
    is_loaded_ = true;
    for (const auto& [key, value] : std::exchange(held_, {})) add_line(key, value);
    held_bytes_ = 0;
    progress_.reset();
    MOLDAU_TRY(io::write_out(table_ ? table_->draw(io::output_size()) : std::exchange(lines_, {})));
    return io::flush_out();
  }

  bool is_full() const override { return lines_.size() > follow_buffer_bytes_max; }

  result<void> observe(const views::progress&, std::uint64_t records_read) override {
    if (progress_) progress_->show(records_read, std::nullopt, records_read);
    return {};
  }

  void report_skipped() const {
    if (skipped_ == 0) return;
    with_.reading.on_warning(
        fmt::format("skipped {}; the first: {}", counted(skipped_, "bad record", "bad records"), first_skipped_));
  }

 private:
  void add_line(std::string_view key, std::string_view value) {
    lines_.append("{\"key\":").append(key).append(",\"value\":").append(value).append("}\n");
  }

  void hold_change(views::result_change change) {
    if (const auto before = held_.extract(change.key)) held_bytes_ -= before.key().size() + before.mapped().size();
    if (!change.value) return;
    held_bytes_ += change.key.size() + change.value->size();
    held_.emplace(std::move(change.key), *std::move(change.value));
  }

  const view_session& with_;
  const views::memory_state& state_;
  bool has_keys_;
  bool is_loaded_ = false;
  std::optional<live_table> table_;
  std::optional<io::progress> progress_{std::in_place, "reading"};
  std::map<std::string, std::string> held_;
  std::size_t held_bytes_ = 0;
  std::string lines_;
  std::uint64_t skipped_ = 0;
  std::string first_skipped_;
};

}  // namespace

result<void> follow_query(const view_session& with, const std::string& text) {
  if (with.arguments.output != "table" && with.arguments.output != "json")
    return fail(errc::invalid_argument, "--follow shows a table on a terminal, and otherwise prints JSON");
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(with.reading.consumer.client));
  MOLDAU_TRY_ASSIGN(const views::view_query query, make_view_query(with, text));
  MOLDAU_TRY_ASSIGN(const views::definition view,
                    views::define_view(with.reading, admin, query, io::wall_ms(), with.stop));
  views::memory_state state;
  MOLDAU_TRY_ASSIGN(views::dataflow operators, views::dataflow::open(view.plan, state));
  follow_output output(with, view.plan, state);
  const result<void> done = views::run_view_loop(view, views::initial_progress(view), operators, output, admin,
                                                 {.consumer = with.reading.consumer,
                                                  .steady_ms = [] { return io::steady_ns() / 1'000'000; },
                                                  .wall_ms = io::wall_ms,
                                                  .stop = with.stop,
                                                  .warn = with.reading.on_warning,
                                                  .inferred_ends = query.samples_all ? view.ends : views::positions()});
  output.report_skipped();
  return done;
}

}  // namespace moldau::cli
