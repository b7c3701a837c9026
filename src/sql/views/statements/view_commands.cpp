#include "sql/views/statements/view_commands.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "core/base/topic_name.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/config.hpp"
#include "sql/query/partition_reader.hpp"
#include "sql/query/view_table.hpp"
#include "sql/views/runner/copied_topics.hpp"
#include "sql/views/runner/query_spelling.hpp"
#include "sql/views/statements/view_config_check.hpp"

namespace moldau::views {
namespace {

sql::read_options without_progress(sql::read_options options) {
  options.on_progress = [](std::uint64_t, std::uint64_t) {};
  return options;
}

/// For a table's cell, which would show a line break as an escape.
std::string join_lines(std::string_view text) {
  std::string out;
  for (const auto line : std::views::split(text, '\n')) {
    if (!out.empty()) out += "; ";
    out += connect::detail::trim(std::string_view(line));
  }
  return out;
}

class view_commands {
 public:
  view_commands(const view_session& with, view_statement statement, client::admin admin)
      : with_(with),
        statement_(std::move(statement)),
        name_(statement_.name),
        admin_(std::move(admin)),
        reads_(without_progress(with.reading), with.stop),
        connectors_(with.connectors) {}

  result<void> run() {
    using enum view_statement::verb;
    if (statement_.kind == explain) return run_explain();
    MOLDAU_TRY_ASSIGN(const client::described_cluster cluster, reads_.wait(admin_.describe_cluster()));
    MOLDAU_TRY(connectors_.check_cluster(cluster.id));
    return statement_.kind == create ? run_create() : statement_.kind == drop ? run_drop() : run_show();
  }

 private:
  static constexpr std::int64_t poll_interval_ns = 100'000'000;

  result<std::optional<views::stored_view>> read_stored(const std::string& view) {
    return views::read_stored_view(reads_, admin_, view, client::isolation::read_committed);
  }

  static bool is_denied(const result<std::optional<views::stored_view>>& read) {
    return !read && read.error().code == errc::topic_authorization_failed;
  }

  result<void> wait_briefly() const {
    with_.sleep_until_ns(with_.steady_ns() + poll_interval_ns);
    return with_.stop.stop_requested() ? fail(errc::cancelled) : result<void>();
  }

  result<void> print(const std::vector<std::string>& names, std::vector<std::vector<connect::value>> rows) const {
    MOLDAU_TRY(with_.printer.begin(names));
    for (std::vector<connect::value>& row : rows) {
      for (connect::value& cell : row) {
        if (cell.kind() == connect::value_kind::int64 && with_.printer.wants_text()) cell = values::to_json(cell);
      }
      MOLDAU_TRY(with_.printer.write(row));
    }
    return with_.printer.finish();
  }

  /// A replacement from another session must not change the rows through that session's defaults.
  result<void> keep_settings(const views::stored_view& stored, views::view_query& after) {
    const views::view_query defaults{.text = {}};
    if (!with_.has_time_zone) after.time_zone = stored.definition.query.time_zone;
    for (const views::definition* const known : {&stored.definition, &stored.published().definition}) {
      const views::view_query& before = known->query;
      views::view_query respelled = before;
      respelled.text = after.text;
      MOLDAU_TRY_ASSIGN(const bool is_same, views::is_same_query(admin_, *known, respelled));
      // Another query may read other topics.
      if (!is_same) continue;
      after.text = before.text;
      if (after.key_type == defaults.key_type) after.key_type = before.key_type;
      if (after.value_type == defaults.value_type) after.value_type = before.value_type;
      after.samples_all |= before.samples_all;
      break;
    }
    return {};
  }

  /// Gives no warnings, because the statement may be planned again.
  result<views::definition> define_quietly(const views::view_query& query) {
    sql::read_options quiet = reads_.options();
    quiet.on_warning = [](std::string_view) {};
    return with_.define(quiet, admin_, query);
  }

  /// Writes the names of `name(a, b)` into the query, so that the connector's configuration has them too.
  result<void> rename_columns(views::view_query& query, const std::optional<views::stored_view>& replaced) {
    const std::vector<std::string>& names = statement_.column_names;
    if (replaced) {
      // The same statement needs no sample.
      const views::definition& known = replaced->definition;
      views::view_query repeated = known.query;
      repeated.text =
          fmt::format("{} FROM ({}\n)", known.query.text.substr(0, known.query.text.find(" FROM (")), query.text);
      MOLDAU_TRY_ASSIGN(const bool is_same, views::is_same_query(admin_, known, repeated));
      if (is_same && std::ranges::equal(names, known.plan.columns | std::views::take(names.size()), {}, {},
                                        &views::view_column::name)) {
        query.text = known.query.text;
        return {};
      }
    }
    MOLDAU_TRY_ASSIGN(const views::definition planned, define_quietly(query));
    if (names.size() > planned.plan.columns.size()) {
      return fail(errc::invalid_request, fmt::format("the view has {} names for its columns, but its query has only {}",
                                                     names.size(), planned.plan.columns.size()));
    }
    std::vector<std::string> items;
    for (const views::view_column& column : planned.plan.columns) {
      const std::string alias = items.size() < names.size() ? " AS " + sql::quote_name(names[items.size()]) : "";
      items.push_back(sql::quote_name(column.name) + alias);
    }
    // The query may end with a comment.
    query.text = fmt::format("SELECT {} FROM ({}\n)", fmt::join(items, ", "), query.text);
    return {};
  }

  /// Adds the statement's query and the session's settings to the connector's configuration.
  result<void> configure(std::map<std::string, std::string>& config,
                         const std::optional<views::stored_view>& replaced) {
    views::view_query query = make_view_query(with_.reading, statement_.query, with_.time_zone);
    if (!statement_.column_names.empty()) MOLDAU_TRY(rename_columns(query, replaced));
    if (replaced) MOLDAU_TRY(keep_settings(*replaced, query));
    const auto settle = [&](const char* property, std::string& value, std::string_view fallback) {
      if (config.contains(property)) value = config.at(property);
      if (value != fallback) config[property] = value;
    };
    std::string samples_all = query.samples_all ? "true" : "false";
    settle("view.time.zone", query.time_zone, "UTC");
    settle("view.key.type", query.key_type, "auto");
    settle("view.value.type", query.value_type, "auto");
    settle("view.sample.all", samples_all, "false");
    if (with_.reading.skips_bad_records) config.try_emplace("errors.tolerance", "all");
    config["connector.class"] = "MaterializedView";
    config["view.name"] = name_;
    config["view.query"] = query.text;
    for (const char* const property : {discard_property, discard_columns_property}) {
      const auto discards = config.find(property);
      if (discards == config.end()) continue;
      const std::string text = sql::fold_case(discards->second);
      if (text == "true" && replaced) {
        discards->second = std::to_string(replaced->definition.created_ms);
      } else if (text == "true" || text == "false") {
        config.erase(discards);
      }
    }
    return {};
  }

  /// Plans the configured query as the worker will, and adds the registry if an input may need it.
  result<views::definition> define(std::map<std::string, std::string>& config,
                                   const std::optional<views::stored_view>& replaced) {
    const views::view_query query = read_view_request(config).query;
    const sql::read_options& reading = reads_.options();
    // The console, which checks rights, must plan in its child process.
    const bool uses_earlier = replaced && !with_.check_rights && reading.wall_ms;
    MOLDAU_TRY_ASSIGN(
        views::definition planned,
        uses_earlier ? define_replacement(reading, admin_, query, reading.wall_ms(), with_.stop, replaced->definition)
                     : with_.define(reading, admin_, query));
    for (const views::input_topic& input : planned.inputs) {
      if (input.name == name_) return fail(errc::invalid_request, "a view can't read its own topic");
      // An empty topic's columns can only have come from the registry.
      const bool is_empty = views::count_lag(planned.begins, planned.ends) == 0 ||
                            planned.ends.at({input.name, partition_id(0)}) == offset(0);
      const bool may_need_registry = input.layout->decodes_keys || input.layout->decodes_values || is_empty;
      if (may_need_registry && with_.reading.registry) config.try_emplace("schema.registry.url", with_.registry_url);
    }
    return planned;
  }

  result<void> run_explain() {
    std::optional<views::stored_view> stored;
    if (statement_.query.empty() || statement_.replaces) {
      MOLDAU_TRY_ASSIGN(stored, read_stored(name_));
    }
    if (!statement_.query.empty()) {
      MOLDAU_TRY(configure(statement_.properties, stored));
      MOLDAU_TRY_ASSIGN(const views::definition planned, define(statement_.properties, stored));
      return print_explanation(planned);
    }
    if (!stored) return fail(errc::invalid_request, fmt::format("there is no materialized view '{}'", name_));
    return print_explanation(stored->definition);
  }

  result<void> print_explanation(const views::definition& view) const {
    std::vector<std::string> lines = {"query: " + view.query.text, "time zone: " + view.query.time_zone};
    lines.insert(lines.end(), view.plan.explanation.begin(), view.plan.explanation.end());
    return print({"explain_value"}, {{fmt::format("{}", fmt::join(lines, "\n"))}});
  }

  result<void> run_create() {
    if (const auto mistake = base::topic_name_mistake(name_))
      return fail(errc::invalid_request, "a view's name must be a topic's: " + *mistake);
    MOLDAU_TRY_ASSIGN(const auto before, connectors_.find(name_));
    if (before && !statement_.replaces) {
      const std::string sentence = fmt::format("the view '{}' exists already", name_);
      if (!statement_.is_conditional)
        return fail(errc::invalid_request, sentence + "; CREATE OR REPLACE MATERIALIZED VIEW changes it");
      with_.note(sentence);
      return {};
    }
    view_connector connector{.name = before ? before->name : name_, .config = statement_.properties};
    connector.config["name"] = connector.name;
    auto found = read_stored(name_);
    // The worker creates a new view's state topic, so the user needs no right on it.
    if (!before && is_denied(found)) found = std::nullopt;
    MOLDAU_TRY_ASSIGN(auto stored, std::move(found));
    bool is_copy = false;
    if (stored) {
      MOLDAU_TRY_ASSIGN(is_copy, views::adopt_copied_topics(admin_, name_, *stored));
    }
    MOLDAU_TRY(configure(connector.config, stored));
    if (before) keep_login(*before, connector);
    if (stored) {
      const bool is_same = read_view_request(connector.config).query == stored->definition.query;
      set_revision(connector, *stored, is_same && before && !is_copy && repeats_remedy(*before, connector));
    }
    const view_request request = read_view_request(connector.config);
    MOLDAU_TRY_ASSIGN(const start_kind kind, views::choose_start(admin_, stored, request));
    MOLDAU_TRY_ASSIGN(const views::definition target,
                      kind == start_kind::build  ? plan_build(connector, before, stored, request)
                      : kind == start_kind::keep ? plan_continuation(connector, before, stored->definition)
                                                 : plan_continuation(connector, before, stored->previous->definition));
    if (const auto letters = connector.config.find("errors.deadletterqueue.topic.name");
        letters != connector.config.end())
      MOLDAU_TRY(views::check_dead_letter_topic(admin_, letters->second));
    if (stored && before && before->state == "FAILED") failed_heartbeat_ms_ = read_heartbeat_ms();
    MOLDAU_TRY(connectors_.store(connector, !before));
    if (before && before->state == "FAILED" && before->config == connector.config)
      MOLDAU_TRY(connectors_.restart(connector));
    return wait_until_current(request, target.ends, before);
  }

  /// A replacement must not give the view the worker's rights just because it doesn't repeat the login.
  static void keep_login(const view_connector& before, view_connector& after) {
    const auto is_override = [](const auto& property) { return property.first.contains(".override."); };
    if (std::ranges::any_of(after.config, is_override)) {
      std::erase_if(after.config, [&](const auto& one) { return is_override(one) && one.second.empty(); });
    } else {
      std::ranges::copy_if(before.config, std::inserter(after.config, after.config.end()), is_override);
    }
  }

  /// Whether the view's error asks for a replacement, and the statement changes nothing else that could help.
  static bool repeats_remedy(view_connector before, view_connector after) {
    // The worker's refusal of a rebuild names a replacement too, but a return to the earlier query must not be one.
    if (before.message.starts_with("a rebuild of the view")) return false;
    for (const char* const ignored :
         {revision_property, discard_property, discard_columns_property, "schema.registry.url", "view.query"}) {
      before.config.erase(ignored);
      after.config.erase(ignored);
    }
    return before.state == "FAILED" && before.message.contains("CREATE OR REPLACE") && before.config == after.config;
  }

  static void set_revision(view_connector& connector, const views::stored_view& stored, bool rebuilds) {
    const std::int64_t revision = stored.definition.revision + (rebuilds ? 1 : 0);
    if (revision > 0) connector.config.try_emplace(revision_property, std::to_string(revision));
  }

  result<views::definition> plan_build(view_connector& connector, const std::optional<view_connector>& before,
                                       const std::optional<views::stored_view>& stored, const view_request& request) {
    // Only the worker plans the name with its earlier meaning, and it makes the same checks.
    if (stored && stored->definition.query.text == request.query.text &&
        views::reads_events_by_name(stored->definition))
      return plan_continuation(connector, before, stored->definition);
    MOLDAU_TRY_ASSIGN(views::definition planned, define(connector.config, stored));
    if (with_.check_rights) MOLDAU_TRY(with_.check_rights(connector.config, planned));
    // An empty topic may come from a sink's consumer, which creates it again after each deletion.
    if (const auto own = views::check_result_topic(admin_, name_, stored);
        !own && own.error().code == errc::invalid_request && !stored) {
      return fail(
          errc::invalid_request,
          fmt::format("the topic '{0}' exists, and is no view's; a DROP without DELETE TOPIC also leaves one behind\n  "
                      "choose another name, or delete the topic with its records: moldau topic delete {0}",
                      name_));
    }
    MOLDAU_TRY_ASSIGN(const checked_build build, views::check_build(reads_, admin_, stored, request, planned));
    if (!stored) return planned;
    const views::definition& earlier = stored->published().definition;
    MOLDAU_TRY(check_readers(earlier.plan, planned.plan));
    if (build.transfer && build.transfer->has_unknown_values) {
      with_.note(
          "the view keeps its history, but the inputs no longer have it, so an added aggregate is null for the "
          "groups that exist already");
    } else if ((build.resumes && earlier.query.text != planned.query.text) ||
               (build.transfer && build.transfer->has_unknown_cells)) {
      with_.note("the view keeps its rows, but the input no longer has all of them, so an added column is null there");
    } else if (planned.plan.key == key_kind::none && build.has_records && !build.resumes) {
      with_.note(
          "the view deletes its rows and writes all anew, so its consumers and sinks get them again; views that "
          "read it are built again");
    }
    return planned;
  }

  /// The view goes on with a stored definition, so the inputs needn't have any record. Returns it with today's ends.
  result<views::definition> plan_continuation(view_connector& connector, const std::optional<view_connector>& before,
                                              views::definition kept) {
    if (before && before->config.contains("schema.registry.url")) {
      connector.config.insert(*before->config.find("schema.registry.url"));
    } else if (!before && with_.reading.registry && std::ranges::any_of(kept.inputs, [](const views::input_topic& one) {
                 return one.layout->decodes_keys || one.layout->decodes_values;
               })) {
      connector.config.try_emplace("schema.registry.url", with_.registry_url);
    }
    if (with_.check_rights) MOLDAU_TRY(with_.check_rights(connector.config, kept));
    note_new_columns(kept);
    // The view itself reports an input that is gone.
    kept.ends = list_input_ends(kept).value_or(kept.ends);
    return kept;
  }

  /// A star may select new fields by now, and an input view may have other types. A sample's types prove nothing.
  void note_new_columns(const views::definition& kept) {
    const bool has_certain_types = std::ranges::all_of(kept.inputs, &views::input_topic::is_view);
    if (!has_certain_types && !kept.query.text.contains('*') && sql::fold_case(kept.query.text).starts_with("select"))
      return;
    const auto fresh = define_quietly(kept.query);
    if (!fresh || views::reads_events_by_name(kept)) return;
    std::vector<std::string> added;
    for (const views::view_column& column : fresh->plan.columns) {
      const auto known = std::ranges::find(kept.plan.columns, column.name, &views::view_column::name);
      if (known == kept.plan.columns.end() || (has_certain_types && known->type != column.type))
        added.push_back(sql::quote_name(column.name) + " " + column.type);
    }
    if (added.empty()) return;
    with_.note(
        fmt::format("the view keeps its columns, although its query now gives {}; WITH ('{}' = '{}') takes those",
                    fmt::join(added, ", "), revision_property, kept.revision + 1));
  }

  /// The state of an unrelated view must not matter, because it may be deleted at this moment.
  bool may_read_this(const std::string& other, const view_connector& connector) const {
    const auto query = connector.config.find("view.query");
    // A config provider may hide the query.
    return other != name_ && query != connector.config.end() &&
           (views::mentions_name(query->second, name_) || query->second.contains("${"));
  }

  /// Refuses to remove a column that another view reads.
  result<void> check_readers(const views::plan& before, const views::plan& after) {
    MOLDAU_TRY_ASSIGN(const auto all, connectors_.list());
    for (const auto& [other, connector] : all) {
      if (!may_read_this(other, connector)) continue;
      MOLDAU_TRY_ASSIGN(const auto reader, read_stored(other));
      if (reader) MOLDAU_TRY(check_reader(name_, before, after, other, reader->definition));
    }
    return {};
  }

  std::int64_t read_heartbeat_ms() {
    return sql::read_view_status(reads_, admin_, name_).value_or(sql::view_status()).current_ms;
  }

  /// Whether the stored view is the requested one, and has read up to `ends`.
  result<bool> is_current(const std::optional<views::stored_view>& stored, const view_request& request,
                          const views::positions& ends) {
    if (!stored || stored->previous || !stored->progress.is_loaded || views::count_lag(stored->progress.read, ends) > 0)
      return false;
    // A task is RUNNING for a moment before it meets the same error again.
    if (failed_heartbeat_ms_ && read_heartbeat_ms() == *failed_heartbeat_ms_) return false;
    view_request compared = request;
    // The worker has resolved a config provider.
    if (request.query.text.contains("${")) compared.query = stored->definition.query;
    MOLDAU_TRY_ASSIGN(const start_kind kind, views::choose_start(admin_, stored, compared));
    return kind == start_kind::keep;
  }

  result<void> wait_until_current(const view_request& request, const views::positions& ends,
                                  const std::optional<view_connector>& before) {
    const std::int64_t began_ns = with_.steady_ns();
    const auto has_waited = [&](std::int64_t ms) { return with_.steady_ns() - began_ns > ms * 1'000'000; };
    // The status may still be that of the earlier configuration.
    std::string old_failure = before && before->state == "FAILED" ? before->message : "";
    std::string last_note;
    for (;;) {
      MOLDAU_TRY_ASSIGN(const auto now, connectors_.find(name_));
      if (!now) return fail(errc::invalid_request, fmt::format("the view '{}' was dropped meanwhile", name_));
      if (now->state != "FAILED" || now->message != old_failure || has_waited(with_.timeout_ms)) old_failure.clear();
      if (now->state == "FAILED" && old_failure.empty())
        return fail(errc::invalid_request,
                    fmt::format("the view '{}' exists, but has stopped: {}", name_, now->message));
      if (now->state == "PAUSED" || now->state == "STOPPED") {
        with_.note(fmt::format("the view '{}' is built when 'moldau connect resume' runs it", name_));
        return {};
      }
      const auto stored = read_stored(name_);
      if (is_denied(stored)) {
        with_.note(fmt::format("created the view '{}'; seeing its progress takes the right to read the topic '{}'",
                               name_, sql::view_state_topic(name_)));
        return {};
      }
      if (!stored && !stored.error().retriable()) return std::unexpected(stored.error());
      if (stored && now->state == "RUNNING") {
        MOLDAU_TRY_ASSIGN(const bool is_done, is_current(*stored, request, ends));
        if (is_done) break;
      }
      const std::string note = now->state == "STALLED"
                                   ? "the view is stalled: " + now->message
                                   : "waiting until the view has read its inputs; Ctrl-C leaves it running";
      if (has_waited(3000) && std::exchange(last_note, note) != note) with_.note(note);
      MOLDAU_TRY(wait_briefly());
    }
    MOLDAU_TRY(wait_for_markers());
    with_.note(fmt::format("the view '{}' is running", name_));
    return {};
  }

  /// The commit may reach the result and the definition later than the changelog.
  result<void> wait_for_markers() {
    const auto list_ends = [&](client::isolation level) {
      return views::list_offsets(
          admin_, {{name_, partition_id(0)}, {sql::view_state_topic(name_), sql::view_definition_partition}},
          client::offset_spec::latest(), level);
    };
    MOLDAU_TRY_ASSIGN(const views::positions written, list_ends(client::isolation::read_uncommitted));
    for (;;) {
      MOLDAU_TRY_ASSIGN(const views::positions visible, list_ends(client::isolation::read_committed));
      if (views::count_lag(visible, written) == 0) return {};
      MOLDAU_TRY(wait_briefly());
    }
  }

  result<void> run_drop() {
    MOLDAU_TRY_ASSIGN(const auto all, connectors_.list());
    const std::string state_topic = sql::view_state_topic(name_);
    MOLDAU_TRY_ASSIGN(const auto state, views::describe_topic(admin_, state_topic));
    // Without a state topic, only the records show whether the topic is the view's.
    const bool has_own_records = !state && statement_.deletes_topic && ends_with_own_record().value_or(false);
    if (!all.contains(name_) && !state && !has_own_records) {
      return statement_.is_conditional
                 ? result<void>()
                 : fail(errc::invalid_request, fmt::format("there is no materialized view '{}'", name_));
    }
    for (const auto& [other, connector] : all) {
      if (!may_read_this(other, connector)) continue;
      MOLDAU_TRY_ASSIGN(const auto stored, read_stored(other));
      if (!stored || !std::ranges::contains(stored->definition.inputs, name_, &views::input_topic::name)) continue;
      if (!statement_.cascades) {
        return fail(errc::invalid_request,
                    fmt::format("the view '{}' reads '{}'; drop that one first, or add CASCADE", other, name_));
      }
      view_statement of_reader = statement_;
      of_reader.name = other;
      // In a diamond, it may have gone with another reader.
      of_reader.is_conditional = true;
      MOLDAU_TRY(run_view_statement(with_, std::move(of_reader)));
    }
    if (all.contains(name_)) MOLDAU_TRY(remove_connector(all.at(name_)));
    // A view that was refused for another's topic has no state, and must not delete that topic.
    MOLDAU_TRY_ASSIGN(const auto started, views::describe_topic(admin_, state_topic));
    const bool deletes_topic = statement_.deletes_topic && (started || has_own_records);
    if (deletes_topic) MOLDAU_TRY(delete_topic(name_));
    if (started) MOLDAU_TRY(delete_topic(state_topic));
    std::string remark;
    if (deletes_topic) {
      MOLDAU_TRY_ASSIGN(const auto sinks, connectors_.list_sinks(name_));
      if (!sinks.empty()) {
        remark = fmt::format(
            "; the target of the sink '{}' keeps its rows, so empty it before you create the view again, "
            "or drop its table if the view gets another key",
            fmt::join(sinks, "' and '"));
      }
    } else if (started) {
      remark = "; its topic stays, with the last result";
    } else if (const auto topic = views::describe_topic(admin_, name_); topic && *topic) {
      remark = "; the topic of that name stays, because it has none of the view's rows";
    }
    with_.note(fmt::format("dropped the view '{}'{}", name_, remark));
    return {};
  }

  result<bool> ends_with_own_record() {
    MOLDAU_TRY_ASSIGN(const auto topic, views::describe_topic(admin_, name_));
    if (!topic) return false;
    MOLDAU_TRY_ASSIGN(sql::offset_range range, views::list_range(admin_, {name_, partition_id(0)}));
    MOLDAU_TRY_ASSIGN(range.begin, sql::find_tail(reads_, range, 1));
    sql::topic_layout layout;
    MOLDAU_TRY(sql::for_each_record(reads_, range, [&](const record_view& record) -> result<void> {
      sql::note_view_header(record, name_, layout);
      return {};
    }));
    return !layout.view_header.empty();
  }

  /// A last commit could create the deleted topics again, so the view's process must end first.
  result<void> remove_connector(const view_connector& connector) {
    MOLDAU_TRY(connectors_.pause(connector));
    for (const std::int64_t end_ns = with_.steady_ns() + (with_.timeout_ms * 1'000'000); with_.steady_ns() < end_ns;) {
      MOLDAU_TRY_ASSIGN(const auto now, connectors_.find(name_));
      if (!now || (now->state != "RUNNING" && now->state != "STALLED")) break;
      MOLDAU_TRY(wait_briefly());
    }
    return connectors_.remove(connector);
  }

  result<void> delete_topic(const std::string& topic) {
    MOLDAU_TRY_ASSIGN(const auto outcomes, reads_.wait(admin_.delete_topics({topic})));
    const result<void>& done = outcomes.at(topic);
    if (done || done.error().code == errc::unknown_topic_or_partition) return {};
    return fail(done.error().code, fmt::format("the topic '{}' can't be deleted: {}", topic, done.error().message));
  }

  result<views::positions> list_input_ends(const views::definition& view) {
    std::vector<topic_partition> partitions;
    for (const views::input_topic& input : view.inputs) {
      MOLDAU_TRY_ASSIGN(const auto topic, views::describe_topic(admin_, input.name));
      if (!topic || topic->id != input.id) return fail(errc::unknown_topic_or_partition);
      std::ranges::move(views::list_partitions(*topic), std::back_inserter(partitions));
    }
    return views::list_offsets(admin_, partitions, client::offset_spec::latest(), client::isolation::read_committed);
  }

  result<void> run_show() {
    MOLDAU_TRY_ASSIGN(const auto all, connectors_.list());
    std::vector<std::vector<connect::value>> rows;
    for (const auto& [name, connector] : all) {
      // Unknown numbers stay null.
      auto& row = rows.emplace_back(
          std::vector<connect::value>{name, connector.state, {}, {}, {}, join_lines(connector.message)});
      const auto stored = read_stored(name);
      // An error may quote a record, so the console shows it only to those who may read the view's state.
      if (!stored && (connector.message.empty() || (with_.check_rights && is_denied(stored))))
        row[5] = join_lines(stored.error().message);
      if (connector.state == "RUNNING" && stored && !(*stored && (*stored)->progress.is_loaded)) row[1] = "LOADING";
      if (!stored || !*stored) continue;
      if (const auto ends = list_input_ends((*stored)->definition))
        row[2] = views::count_lag((*stored)->progress.read, *ends);
      row[3] = static_cast<std::int64_t>((*stored)->progress.state_bytes);
      row[4] = static_cast<std::int64_t>((*stored)->progress.skipped_records);
    }
    return print({"name", "state", "lag", "state_bytes", "skipped", "message"}, std::move(rows));
  }

  const view_session& with_;
  view_statement statement_;
  std::string name_;
  client::admin admin_;
  sql::read_context reads_;
  const view_connectors& connectors_;
  /// The last heartbeat of a replaced view that had failed.
  std::optional<std::int64_t> failed_heartbeat_ms_;
};

}  // namespace

view_query make_view_query(const sql::read_options& reading, const std::string& text, const std::string& time_zone) {
  return {.text = std::string(connect::detail::trim(text)),
          .time_zone = time_zone,
          .key_type = reading.key_type,
          .value_type = reading.value_type,
          .samples_all = reading.samples_all};
}

result<void> run_view_statement(const view_session& with, view_statement statement) {
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(with.reading.consumer.client));
  return view_commands(with, std::move(statement), std::move(admin)).run();
}

}  // namespace moldau::views
