#include "sql/source/source.hpp"

#include <algorithm>
#include <utility>

#include "common/name_collisions.hpp"
#include "core/values/common_settings.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

std::string query_in(const settings& with) {
  const std::string_view plain = with.text("query");
  std::string_view query = connect::detail::trim(plain.empty() ? with.text("query.masked") : plain);
  if (query.size() > 1 && query.ends_with(';')) query.remove_suffix(1);
  return std::string(query);
}

/// How long a task sleeps at most before it says that there was nothing.
constexpr std::int64_t longest_wait_ms = 1000;

}  // namespace

result<void> sql_source::start(const settings& with, connector_context& context) {
  settings_ = with;
  context_ = &context;
  if (has_query()) return {};
  MOLDAU_TRY_ASSIGN(tables_, look());
  watcher_ = std::jthread([this](const std::stop_token& until) { watch(until); });
  return {};
}

bool sql_source::has_query() const {
  return !query_in(settings_).empty();
}

result<std::vector<table_name>> sql_source::look() {
  MOLDAU_TRY_ASSIGN(const access to, access_from(settings_));
  MOLDAU_TRY_ASSIGN(const auto database, open_patiently(to, settings_, *context_));
  return chosen_tables(*database, settings_);
}

void sql_source::watch(const std::stop_token& until) {
  const auto pause = std::chrono::milliseconds(settings_.integer("table.poll.interval.ms"));
  while (true) {
    {
      std::unique_lock lock(mutex_);
      changed_.wait_for(lock, until, pause, [] { return false; });
    }
    if (until.stop_requested()) return;
    const auto found = look();
    if (!found) {
      context_->log(severity::warning, "Looking for new tables: " + found.error().message);
      continue;
    }
    {
      const std::scoped_lock lock(mutex_);
      if (*found == tables_) continue;
      tables_ = *found;
    }
    context_->log(severity::info, "The tables have changed: " + std::to_string(found->size()) + " now");
    context_->request_reconfiguration();
  }
}

result<std::vector<properties>> sql_source::task_configs(std::int32_t most) {
  if (has_query()) return std::vector{settings_.all()};
  const std::scoped_lock lock(mutex_);
  // Only a task can explain in the status why no records flow.
  if (tables_.empty()) return std::vector{settings_.all()};
  name_collisions topics;
  for (const table_name& one : tables_) {
    const std::string topic = std::string(settings_.text("topic.prefix")) + one.name;
    if (const auto other = topics.add(one.full(), topic)) {
      context_->log(severity::warning, "The tables " + *other + " and " + one.full() + " share the topic " + topic +
                                           ". Read one of them with another connector and topic.prefix");
    }
  }
  const std::size_t count = std::min(tables_.size(), static_cast<std::size_t>(std::max(most, 1)));
  std::vector<properties> out;
  std::size_t from = 0;
  for (std::size_t task = 0; task < count; ++task) {
    const std::size_t share = tables_.size() / count + (task < tables_.size() % count ? 1 : 0);
    properties one = settings_.all();
    put_tables({tables_.begin() + static_cast<std::ptrdiff_t>(from),
                tables_.begin() + static_cast<std::ptrdiff_t>(from + share)},
               one);
    out.push_back(std::move(one));
    from += share;
  }
  return out;
}

void sql_source::stop() {
  watcher_ = {};
}

result<void> sql_source_task::start(const settings& with, source_context& context) {
  settings_ = with;
  context_ = &context;
  MOLDAU_TRY_ASSIGN(access_, access_from(with));
  log_ignored_parameters(*access_, context);
  waiting_ = query_in(with).empty() ? get_tables(with) : std::vector<table_name>(1);
  note_.emplace(context);
  if (waiting_.empty()) {
    report_unreadable_table(
        "No table matches the connector's filters yet. In table.include.list, a name includes its schema, as in "
        "public.orders. To read views, add VIEW to table.types");
  }
  return {};
}

void sql_source_task::report_unreadable_table(const std::string& line) {
  context_->log(severity::warning, line);
  // A preview prints notes as warnings.
  if (note_ && !context_->is_preview()) note_->set(line);
}

result<void> sql_source_task::connect_and_prepare() {
  if (!database_) {
    MOLDAU_TRY_ASSIGN(database_, open_patiently(*access_, settings_, *context_));
    was_connected_ = true;
    if (values::common::is_on(settings_, values::common::typed_values)) database_->read_exact_types();
    const result<std::string> unmatched = check_exclusions(*database_, settings_);
    if (!unmatched) return std::unexpected(unmatched.error());
    task_note(*context_).warn("excluded tables", *unmatched);
  }
  if (waiting_.empty() || current_ || clock::now() < waiting_due_) return {};
  return add_waiting_tables();
}

/// A table stays in `waiting_` until it has a reader, whatever goes wrong.
result<void> sql_source_task::add_waiting_tables() {
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    result<void> added = add(*at, query_in(settings_));
    if (added) {
      at = waiting_.erase(at);
      continue;
    }
    if (added.error().code != table_changed) return added;
    report_unreadable_table(added.error().message + "; trying again later");
    ++at;
  }
  waiting_due_ = clock::now() + std::chrono::milliseconds(settings_.integer("poll.interval.ms"));
  return {};
}

read_position sql_source_task::first_position(const std::vector<value>& partitions) const {
  for (const value& one : partitions) {
    const value stored = context_->stored_offset(one);
    if (!stored.is_null()) return read_position::from(stored);
  }
  read_position out;
  const std::string_view mode = settings_.text("mode");
  if (mode.ends_with("incrementing") && settings_.has("incrementing.initial")) {
    out.number = settings_.integer("incrementing.initial");
  }
  const char* const initial = settings_.has("timestamp.initial") ? "timestamp.initial" : "timestamp.initial.ms";
  if (mode.starts_with("timestamp") && settings_.has(initial)) {
    const std::int64_t initial_ms = settings_.integer(initial);
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    // Rows of the current second may have its very beginning as their time.
    const std::int64_t now_us = std::chrono::floor<std::chrono::seconds>(now).count() * 1'000'000 - 1;
    out.time_us = initial_ms == -1 ? now_us : microseconds_from_ms(initial_ms).value_or(infinity_us);
  }
  return out;
}

result<void> sql_source_task::add(const table_name& table, const std::string& query) {
  MOLDAU_TRY_ASSIGN(read_options options, options_for(*database_, settings_, table));
  // In the order in which Java's maps give them: offsets are found by the bytes of these.
  std::vector<value> partitions = {value::map({{"protocol", "1"}, {"table", table.full()}}),
                                   value::map({{"table", table.name}})};
  if (!query.empty()) partitions = {value::map({{"query", "query"}})};
  if (settings_.text("mode") == "bulk" && query.empty()) partitions = {value::map({{"table", table.full()}})};
  const read_position from = options.by_number || options.by_time ? first_position(partitions) : read_position();
  std::vector<std::string> key_columns;
  if (query.empty() && settings_.flag("key.by.primary.key")) {
    MOLDAU_TRY_ASSIGN(const std::vector<column> columns, database_->columns(table));
    if (columns.empty()) return fail(table_changed, "There is no table " + table.full());
    for (const column& one : columns) {
      if (one.is_in_key) key_columns.push_back(one.name);
    }
  }
  if (!key_columns.empty() && options.by_number && !options.by_time) {
    MOLDAU_TRY_ASSIGN(options.has_reused_numbers, database_->reuses_numbers(table));
  }
  tables_.push_back({.reader = table_reader(std::move(options), table, query, from),
                     .topic = std::string(settings_.text("topic.prefix")) + table.name,
                     .partition = partitions.front(),
                     .key = row_key(std::move(key_columns))});
  return {};
}

result<std::vector<record>> sql_source_task::poll() {
  if (const result<void> made = connect_and_prepare(); !made) return after_failure(made.error());
  if (tables_.empty()) {
    static_cast<void>(context_->wait_ms(longest_wait_ms));
    return std::vector<record>();
  }
  if (!current_) {
    const auto next = std::ranges::min_element(tables_, {}, &source_table::due);
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(next->due - clock::now()).count();
    if (left > 0 && !context_->wait_ms(std::min<std::int64_t>(left, longest_wait_ms))) return std::vector<record>();
    if (left > longest_wait_ms) return std::vector<record>();
    current_ = static_cast<std::size_t>(next - tables_.begin());
  }
  source_table& from = tables_[*current_];
  auto got = from.reader.next(*database_);
  if (!got) return after_failure(got.error());
  from.has_worked = true;
  from.failures = 0;
  outages_ = 0;
  const auto is_failing = [](const source_table& one) { return one.failures > 0; };
  if (note_ && waiting_.empty() && std::ranges::none_of(tables_, is_failing)) note_->set("");
  if (const auto unread = from.reader.take_unread_rows()) {
    task_note(*context_).warn("unread rows of " + from.topic, unread->empty() ? "" : from.topic + ": " + *unread);
  }
  // Its newest rows may only have been deleted, so the task goes on.
  if (const auto shortfall = from.reader.take_shortfall())
    context_->log(severity::warning, from.topic + ": " + *shortfall);
  if (got->empty()) {
    from.due = clock::now() + std::chrono::milliseconds(settings_.integer("poll.interval.ms"));
    current_.reset();
  }
  for (record& one : *got) {
    one.topic = from.topic;
    one.source_partition = from.partition;
    MOLDAU_TRY(from.key.add_to(one));
  }
  return got;
}

result<std::vector<record>> sql_source_task::after_failure(const error& why) {
  const std::optional<std::size_t> which = std::exchange(current_, std::nullopt);
  const std::int64_t pause_ms = settings_.integer("connection.backoff.ms");
  const std::int64_t most = settings_.integer("query.retry.attempts");
  const bool may_reconnect = was_connected_ || values::common::retries_outages(settings_);
  if (may_reconnect && (why.code == connection_lost || (!which && why.code == database_busy))) {
    disconnect();
    ++outages_;
    if (most >= 0 && outages_ > most + 1) return fatal(why.message + "; given up (query.retry.attempts)");
    static_cast<void>(context_->wait_ms(std::min(pause_ms, longest_wait_ms)));
    // One lost connection is routine. The worker is told when a new one doesn't help.
    if (outages_ > 1) return retriable(why.message);
    context_->log(severity::warning, why.message + "; connecting again");
    return std::vector<record>();
  }
  if (!which) return fatal(why.message);
  source_table& from = tables_[*which];
  from.reader.reset();
  ++from.failures;
  const bool may_pass =
      why.code == database_busy || why.code == table_changed || (why.code == not_possible && from.has_worked);
  if (!may_pass) return fail(why.code, from.topic + ": " + why.message);
  // The worker would retry a retriable error for ever.
  if (most >= 0 && from.failures > most)
    return fatal(from.topic + ": " + why.message + "; given up (query.retry.attempts)");
  report_unreadable_table(from.topic + ": " + why.message + "; trying again");
  from.due = clock::now() +
             std::chrono::milliseconds(
                 why.code == database_busy ? 100 : std::max<std::int64_t>(settings_.integer("poll.interval.ms"), 1));
  return std::vector<record>();
}

void sql_source_task::disconnect() {
  // Cursors belong to the connection.
  for (source_table& one : tables_) one.reader.reset();
  database_.reset();
}

void sql_source_task::stop() {
  disconnect();
}

}  // namespace moldau::connectors::sql
