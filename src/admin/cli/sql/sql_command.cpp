#include "admin/cli/sql/sql_command.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <ranges>
#include <stop_token>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_line_editor.hpp"
#include "admin/cli/io/io_private_folder.hpp"
#include "admin/cli/records/expiry_guard.hpp"
#include "admin/cli/services/schema.hpp"
#include "admin/cli/sql/sql_printer.hpp"
#include "admin/cli/sql/sql_shell.hpp"
#include "admin/cli/sql/view_commands.hpp"
#include "admin/cli/text/table.hpp"
#include "sql/query/names.hpp"
#include "sql/query/session.hpp"
#include "sql/views/statements/view_syntax.hpp"

namespace moldau::cli {
namespace {

/// Messages quote records, which mustn't steer the terminal.
std::string printable_lines(std::string text) {
  std::ranges::replace(text, '\t', ' ');
  std::vector<std::string> lines;
  for (const auto line : std::views::split(text, '\n'))
    lines.push_back(printable(std::string_view(line.begin(), line.end())));
  return fmt::format("{}", fmt::join(lines, "\n"));
}

result<std::string> read_sql_script(const sql_arguments& arguments) {
  if (arguments.statement && arguments.statement != "-") return *arguments.statement;
  MOLDAU_TRY_ASSIGN(std::string text,
                    arguments.file.value_or("-") == "-" ? io::read_input() : io::read_file(*arguments.file));
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  return text;
}

class sql_runner {
 public:
  sql_runner(const context& in, const sql_arguments& arguments)
      : in_(in), arguments_(arguments), printer_(arguments.output) {}

  int run_script(const std::string& script) {
    return run_interruptibly([&](const std::stop_token& stop) -> result<void> {
      if (!session_) MOLDAU_TRY(open_session());
      MOLDAU_TRY_ASSIGN(const auto texts, session_->split(script));
      if (texts.empty() && !is_shell_) return fail(errc::invalid_argument, "there is no statement to run");
      for (const std::string& text : texts) {
        MOLDAU_TRY(views::translate_ksql(text, run_statement(text, &text == &texts.back(), stop)));
        has_time_zone_ |= views::sets_time_zone(text);
      }
      if (!is_shell_ && texts.size() == 1 && sql::fold_case(texts[0]).starts_with("create") &&
          !views::is_view_statement(texts[0]))
        io::note(
            "CREATE makes no topic, and its result ends with this command; --into writes a query's result to a topic");
      return {};
    });
  }

  int run_shell() {
    std::set<std::string> words;
    const int status = run_interruptibly([&](const std::stop_token& stop) -> result<void> {
      MOLDAU_TRY(open_session());
      MOLDAU_TRY_ASSIGN(words, session_->list_words(stop));
      return {};
    });
    if (status != exit_ok) return status;
    is_shell_ = true;
    run_sql_shell(*session_, std::move(words), [&](const std::string& script) { run_script(script); });
    return exit_ok;
  }

 private:
  static constexpr int exit_interrupted = 130;
  /// DuckDB notices an interrupt only between two chunks, and a full pipe can block the output.
  static constexpr std::chrono::milliseconds stop_timeout{700};

  /// All threads must start inside of `body`, so that they block the signals.
  int run_interruptibly(const std::function<result<void>(const std::stop_token&)>& body) {
    std::stop_source stop;
    std::promise<void> ended;
    const std::future<void> end = ended.get_future();
    const io::on_interrupt handler([&] {
      const bool is_first = stop.request_stop();
      if (is_first && end.wait_for(stop_timeout) == std::future_status::ready) return;
      if (is_first && is_shell_) return io::note("the query hasn't stopped yet; Ctrl-C again leaves the shell");
      spill_folder_.remove();
      io::end_interrupted();
    });
    const result<void> done = body(stop.get_token());
    io::clear_progress();
    if (stop.stop_requested() && !is_shell_) session_.reset();
    ended.set_value();
    if (stop.stop_requested()) {
      io::note("interrupted");
      return exit_interrupted;
    }
    // The output's reader, such as `head`, has seen enough.
    if (done || (done.error().code == errc::closed && !arguments_.into)) return exit_ok;
    return report(in_, {done.error().code, printable_lines(done.error().message)});
  }

  result<void> open_session() {
    sql::read_options options{
        .key_type = arguments_.key_type,
        .value_type = arguments_.value_type,
        .samples_all = arguments_.samples_all,
        .skips_bad_records = arguments_.skips_bad_records,
        .on_progress = [this](std::uint64_t done, std::uint64_t total) { printer_.show_progress(done, total); },
        .on_warning = [](std::string_view sentence) { io::note(printable_lines(std::string(sentence))); }};
    options.wall_ms = io::wall_ms;
    MOLDAU_TRY_ASSIGN(client::properties properties, in_.client_properties());
    options_reader reader;
    reader.read(properties, options.consumer);
    if (properties.contains("isolation.level") && options.consumer.isolation != client::isolation::read_committed) {
      io::note("isolation.level is ignored: queries read only committed records");
    }
    if (arguments_.into) {
      properties.try_emplace("batch.size", "65536");
      properties.try_emplace("max.block.ms", std::to_string(in_.timeout_ms));
      properties.try_emplace("delivery.timeout.ms", std::to_string(in_.timeout_ms));
      if (!properties.contains("max.request.size"))
        properties.try_emplace("buffer.memory", bytes_within(in_.timeout_ms));
      if (!arguments_.partitioner.empty()) properties["partitioner"] = arguments_.partitioner;
      into_.topic = *arguments_.into;
      into_.has_partitioner = properties.contains("partitioner") || properties.contains("partitioner.class");
      reader.read(properties, into_.producer);
    }
    MOLDAU_TRY(reader.finish());
    note_silence(options.consumer.client, in_.timeout_ms);
    note_silence(into_.producer.client, in_.timeout_ms);
    MOLDAU_TRY_ASSIGN(options.registry, open_registry_if_set(in_));
    reading_ = options;
    into_.registry = options.registry;
    MOLDAU_TRY_ASSIGN(const client::properties of_registry, in_.registry_properties());
    into_.expects_registry = of_registry.at("schema.registry.url") != "http://localhost:8081";
    MOLDAU_TRY_ASSIGN(sql::session opened,
                      sql::session::open(std::move(options), {.spill_folder = spill_folder_.path()}));
    session_.emplace(std::move(opened));
    return {};
  }

  result<void> run_statement(const std::string& text, bool is_last, const std::stop_token& stop) {
    const view_session views{in_, arguments_, reading_, *session_, printer_, stop, has_time_zone_};
    if (views::is_view_statement(text)) return run_view_statement(views, text);
    MOLDAU_TRY_ASSIGN(const sql::statement statement, session_->parse(text, stop));
    if (arguments_.follows && is_last && (statement.is_query || !is_shell_)) return follow_query(views, text);
    printer_.begin_statement();
    const bool takes_one_result = arguments_.into || arguments_.output == "parquet";
    if (takes_one_result && statement.is_query != is_last) {
      return fail(errc::invalid_argument, "--into and --output parquet need exactly one query, as the last statement");
    }
    if (!takes_one_result || !is_last) return session_->run(statement, printer_, stop);
    if (!arguments_.into) return session_->write_parquet(statement, "/dev/stdout", stop);
    expiry_guard expiry(in_, *arguments_.into);
    sql::write_options into = into_;
    into.check_timestamp = [&](client::producer& writer, std::int64_t at_ms) { return expiry.check(writer, at_ms); };
    MOLDAU_TRY_ASSIGN(const sql::write_summary written, session_->write_topic(statement, std::move(into), stop));
    io::note(fmt::format("wrote {} to '{}'", counted(written.records, "record", "records"), *arguments_.into));
    return {};
  }

  const context& in_;
  const sql_arguments& arguments_;
  bool is_shell_ = false;
  bool has_time_zone_ = false;
  sql::read_options reading_;
  sql::write_options into_;
  sql_printer printer_;
  io::private_folder spill_folder_{"moldau-sql-"};
  std::optional<sql::session> session_;
};

}  // namespace

int run_sql(const context& in, sql_arguments arguments) {
  if (arguments.output.empty()) arguments.output = in.output == output_form::json ? "json" : "table";
  const bool is_parquet = arguments.output == "parquet";
  if (is_parquet && io::writes_to_terminal())
    return report_usage("Parquet isn't text; add > result.parquet to the command");
  if (!arguments.statement && !arguments.file && io::reads_from_terminal()) {
    if (is_parquet || arguments.into) return report_usage("--into and --output parquet need a statement or a file");
    return sql_runner(in, arguments).run_shell();
  }
  const auto script = read_sql_script(arguments);
  if (!script) return report(script.error());
  return sql_runner(in, arguments).run_script(*script);
}

}  // namespace moldau::cli
