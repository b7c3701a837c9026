#include "admin/console/live_query.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "admin/console/query_process.hpp"
#include "admin/console/query_rows.hpp"
#include "core/values/written_numbers.hpp"
#include "sql/query/view_status.hpp"
#include "sql/views/runner/live_rows.hpp"
#include "sql/views/runner/memory_state.hpp"
#include "sql/views/runner/view_loop.hpp"

namespace moldau::console {
namespace {

constexpr std::int64_t live_interval_ms = 500;
constexpr std::size_t live_last_rows_max = 1000;

constexpr std::int64_t input_view_check_interval_ms = 2000;

/// Tells whether the views that a live query reads are up to date.
class input_view_watch {
 public:
  input_view_watch(const sql::read_options& reading, client::admin& admin, const views::definition& query)
      : reads_(reading, {}), admin_(admin) {
    for (const views::input_topic& input : query.inputs) {
      if (input.is_view) had_state_.emplace(input.name, false);
    }
  }

  /// Empty if they are.
  std::string find_problem() {
    std::vector<std::string> names;
    for (auto& [name, had_state] : had_state_) {
      names.push_back(name);
      const auto status = sql::read_view_status(reads_, admin_, name);
      if (!status) continue;
      if (status->is_loading)
        return fmt::format("the view '{}' is still reading the records that existed at its creation", name);
      if (had_state && status->header.empty()) return fmt::format("the view '{}' was dropped", name);
      had_state = !status->header.empty();
    }
    return to_page_message(sql::describe_stopped_input(reads_, admin_, names));
  }

 private:
  sql::read_context reads_;
  client::admin& admin_;
  /// By view. A user without the right to read its state never sees that.
  std::map<std::string, bool> had_state_;
};

class live_output final : public views::destination {
 public:
  live_output(const live_query& asked, const views::plan& plan, input_view_watch& inputs)
      : asked_(asked), plan_(plan), inputs_(inputs), rows_(plan, live_last_rows_max) {}

  result<void> write(std::vector<views::result_change> changes) override {
    for (const views::result_change& change : changes) rows_.apply(change);
    if (!changes.empty()) note_change();
    return {};
  }

  result<void> check_skipping(const views::bad_record& bad) const override {
    if (asked_.reading.skips_bad_records && !bad.is_valid) return {};
    const char* const remedy = bad.is_misfit
                                   ? "run the query again with --sample-all, so that its types include this record"
                                   : "--skip-bad-records skips such records";
    return fail(errc::invalid_record, fmt::format("{}\n  {}", bad.message, remedy));
  }

  result<void> skip(const views::bad_record& bad) override {
    if (skipped_++ == 0) first_skipped_ = to_page_message(bad.message);
    note_change();
    return {};
  }

  result<void> commit(const views::progress& reached) override {
    is_committed_ = reached.is_loaded;
    return send_if_due();
  }

  result<void> observe(const views::progress&, std::uint64_t) override { return send_if_due(); }

  void note_change() {
    has_unsent_ = true;
    is_committed_ = false;
  }

 private:
  result<void> send_if_due() {
    if (!is_committed_ || asked_.steady_ms() < next_send_ms_) return {};
    if (asked_.steady_ms() >= next_check_ms_) {
      std::string problem = inputs_.find_problem();
      has_unsent_ = has_unsent_ || problem != input_problem_;
      input_problem_ = std::move(problem);
      next_check_ms_ = asked_.steady_ms() + input_view_check_interval_ms;
    }
    std::string text;
    if (std::exchange(has_unsent_, false)) {
      MOLDAU_TRY_ASSIGN(text, describe_rows());
    }
    asked_.send(text);
    next_send_ms_ = asked_.steady_ms() + live_interval_ms;
    return {};
  }

  [[nodiscard]] result<std::string> describe_rows() const {
    query_rows out;
    for (const views::view_column& column : plan_.columns) out.columns.push_back(column.name);
    std::vector<std::string_view> listed = rows_.list(query_rows_max);
    if (!rows_.has_keys()) std::ranges::reverse(listed);
    for (const std::string_view text : listed) {
      MOLDAU_TRY_ASSIGN(const connect::value row, values::parse_record_json(text));
      std::vector<connect::value> cells;
      cells.reserve(row.map_size());
      for (std::size_t i = 0; i < row.map_size(); ++i) cells.push_back(row.map_value(i));
      const auto written = out.write(cells);
      if (out.is_truncated) break;
      MOLDAU_TRY(written);
    }
    out.is_truncated = out.rows.size() < rows_.total();
    std::vector<std::string> warnings = asked_.warnings;
    // Such a warning dates from the query's start. `input_problem_` is the current one.
    std::erase_if(warnings, [](const std::string& one) { return one.contains("isn't up to date, because"); });
    if (skipped_ > 0)
      warnings.push_back(fmt::format("Bad records skipped: {}. The first: {}", skipped_, first_skipped_));
    json described = out.to_json(warnings);
    described["live"] = {{"total", rows_.total()}, {"has_keys", rows_.has_keys()}, {"stale", or_null(input_problem_)}};
    return json_text(described);
  }

  const live_query& asked_;
  const views::plan& plan_;
  input_view_watch& inputs_;
  views::live_rows rows_;
  std::string input_problem_;
  std::int64_t next_check_ms_ = 0;
  /// Whether the rows are those of a commit after the first result.
  bool is_committed_ = false;
  bool has_unsent_ = true;
  std::int64_t next_send_ms_ = 0;
  std::uint64_t skipped_ = 0;
  std::string first_skipped_;
};

}  // namespace

result<void> follow_page_query(const live_query& asked) {
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(asked.reading.consumer.client));
  auto defined = views::define_view(asked.reading, admin, asked.query, asked.wall_ms(), {});
  constexpr std::string_view subject = "a view ";
  if (!defined && defined.error().message.starts_with(subject))
    defined.error().message.replace(0, subject.size(), "a live query ");
  MOLDAU_TRY_ASSIGN(const views::definition view, std::move(defined));
  views::memory_state state;
  MOLDAU_TRY_ASSIGN(views::dataflow operators,
                    views::dataflow::open(view.plan, state, {.engine_memory_bytes = asked.engine_bytes}));
  input_view_watch inputs(asked.reading, admin, view);
  live_output output(asked, view.plan, inputs);
  return views::run_view_loop(view, views::initial_progress(view), operators, output, admin,
                              {.consumer = asked.reading.consumer,
                               .steady_ms = asked.steady_ms,
                               .wall_ms = asked.wall_ms,
                               .warn =
                                   [&](std::string_view sentence) {
                                     asked.reading.on_warning(sentence);
                                     output.note_change();
                                   },
                               .inferred_ends = asked.query.samples_all ? view.ends : views::positions(),
                               .holds_secrets = asked.reading.holds_secrets});
}

}  // namespace moldau::console
