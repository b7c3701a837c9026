#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "moldau/connect/decimal.hpp"
#include "sql/engine/adapter.hpp"
#include "sql/engine/batch_query.hpp"
#include "sql/engine/casts.hpp"
#include "sql/engine/declared_types.hpp"
#include "sql/engine/file_calls.hpp"
#include "sql/engine/nesting.hpp"
#include "sql/engine/prepared.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/table_functions.hpp"
#include "sql/engine/typed/allocation_limit.hpp"
#include "sql/engine/typed/jsonb_operators.hpp"
#include "sql/engine/typed/postgres_operators.hpp"
#include "sql/engine/typed/typed_results.hpp"
#include "sql/engine/vectors.hpp"
#include "sql/query/engine.hpp"
#include "sql/query/error_text.hpp"
#include "sql/query/numbers.hpp"

namespace moldau::sql::duck {
namespace {

/// The version that get_duckdb.py pins.
constexpr std::string_view duckdb_version = "v2.0.0";

/// An installation first creates the extensions' folder, so an impossible folder stops it before any download.
constexpr const char* settings[] = {
    "SET autoinstall_known_extensions = false",
    "SET autoload_known_extensions = false",
    "SET extension_directories = ['/dev/null/no-extensions']",
    "SET custom_extension_repository = '/dev/null/no-extensions'",
    "SET allow_persistent_secrets = false",
    // A statement that is bound a second way has failed to bind the first way.
    "SET default_transaction_invalidation_policy = 'SYNTACTIC_ERRORS_DO_NOT_INVALIDATE'",
    "ATTACH ':memory:' AS memory",
    "USE memory",
    "SET GLOBAL TimeZone = 'UTC'",
    // DuckDB takes these two from the environment. A proxy's address may hold a password.
    "SET http_proxy = ''",
    "SET secret_directory = '/dev/null/no-secrets'",
    // It would move a TRY_CAST into the scan of a CSV file, which then fails for a cell that doesn't fit.
    "SET disabled_optimizers = 'type_pushdown'",
};

/// Removes the zeros beyond `scale` digits from a decimal, a list of them, or the text of either.
connect::value trim_added_zeros(const connect::value& from, int scale) {
  if (from.is_null()) return from;
  if (from.kind() == connect::value_kind::array) {
    std::vector<connect::value> items;
    for (const connect::value& item : from.items()) items.push_back(trim_added_zeros(item, scale));
    return connect::value::array(items);
  }
  const bool is_text = from.kind() == connect::value_kind::string;
  std::string text = is_text ? std::string(from.text()) : number_text(from);
  for (std::size_t point = text.find('.'); point != std::string::npos; point = text.find('.', point + 1)) {
    const std::size_t end = std::min(text.find_first_not_of("0123456789", point + 1), text.size());
    std::size_t kept = std::max(text.find_last_not_of('0', end - 1), point + static_cast<std::size_t>(scale)) + 1;
    if (kept == point + 1) kept = point;
    if (kept < end) text.erase(kept, end - kept);
  }
  return is_text ? connect::value(text) : value_or_throw(connect::parse_decimal(text));
}

class database final : public engine, public typed_engine {
 public:
  explicit database(const engine_options& options)
      : context_{.tables = options.tables, .pipes = pipe_copies(options.spill_folder), .warn = options.on_warning} {
    // A locked engine could still read and write its spill folder.
    execute("SET temp_directory = " + quote_text(options.lock ? "" : options.spill_folder));
    for (const char* const setting : settings) execute(setting);
    adapter_.emplace(connection_, context_);
    if (!options.defers_macros) adapter_->require_macros();
    if (options.lock) {
      execute(fmt::format("SET memory_limit = '{}B'", options.lock->memory_bytes));
      execute(fmt::format("SET threads = {}", options.lock->threads));
      execute("SET enable_external_access = false");
      execute("SET allowed_configs = ['enable_optimizer']");
    } else {
      execute(
          "SET allowed_configs = ['TimeZone', 'memory_limit', 'threads', 'temp_directory', 'max_temp_directory_size', "
          "'preserve_insertion_order', 'enable_optimizer']");
    }
    for (const std::string& statement : options.startup) execute(statement);
    execute("SET lock_configuration = true");
    context_.is_locked = options.lock.has_value();
    context_.instance = instance_;
    context_.file_connection = file_connection_;
    register_casts(connection_);
    register_nesting_check(connection_);
    if (options.tables != nullptr) register_table_functions(connection_, context_);
  }

  result<std::unique_ptr<row_query>> prepare_rows(const row_query_text& query) override {
    std::unique_ptr<row_query> out;
    MOLDAU_TRY(catch_errors([&] { out = prepare_row_query(connection_, query); }));
    return out;
  }

  result<std::vector<std::vector<std::string>>> fetch_texts(const std::string& text) override {
    std::vector<std::vector<std::string>> out;
    const auto done = catch_errors([&] { out = read_text_rows(connection_, text); });
    const std::scoped_lock lock(context_.mutex);
    const auto failure = std::exchange(context_.failure, std::nullopt);
    if (!done) return std::unexpected(failure.value_or(done.error()));
    return out;
  }

  bool is_complete(std::string_view text) override {
    bool is_ended = false;
    // Text that can't be tokenized is complete, so that `split` reports it.
    return !catch_errors([&] { is_ended = ends_statement(connection_, text); }) || is_ended;
  }

  result<std::vector<std::string>> split(std::string_view script) override {
    std::vector<std::string> out;
    MOLDAU_TRY(catch_errors([&] { out = split_script(connection_, script); }));
    return out;
  }

  result<statement> parse(const std::string& text) override {
    statement out;
    MOLDAU_TRY(catch_errors([&] { out = inspect_statement(connection_, *context_.tables, text); }));
    if (context_.is_locked && !out.is_query)
      return fail(errc::invalid_request, "only queries can run here, such as SELECT, DESCRIBE and SHOW TABLES");
    return out;
  }

  result<std::string> evaluate(const std::string& expression) override {
    std::string out;
    MOLDAU_TRY(catch_errors([&] { out = query_text(connection_, "SELECT " + expression).text(); }));
    return out;
  }

  result<column> declare_column(const std::string& name, const std::string& type) override {
    column out;
    MOLDAU_TRY(catch_errors(
        [&] { out = parse_declared_column(get(duckdb_v2_connection_get_factory, connection_), name, type); }));
    return out;
  }

  result<std::unique_ptr<prepared_query>> prepare(const std::string& text, std::span<const column> inputs) override {
    std::unique_ptr<prepared_query> out;
    MOLDAU_TRY(catch_errors([&] {
      out = prepare_query(connection_, adapt(text, {.keeps_clock = true, .batch = inputs}, nullptr), inputs);
    }));
    return out;
  }

  result<std::string> rewrite(const std::string& text) override {
    std::string out;
    MOLDAU_TRY(as_statement(text, {}, [&] { out = adapt(text, {.keeps_clock = true}, nullptr); }));
    return out;
  }

  result<void> run(const std::string& text, result_sink& sink, const std::stop_token& stop) override {
    return as_statement(text, stop, [&] {
      const owned_result answer = start_statement(connection_, adapt(text, {}, &sink));
      // Only now, because DuckDB forgets an interrupt when a statement starts.
      const std::stop_callback interrupt(stop, [&] { duckdb_v2_connection_interrupt(connection_, nullptr); });
      stream(answer, sink);
    });
  }

  result<void> use_postgres_types() override {
    context_.narrows_columns = true;
    return catch_errors([&] {
      adapter_->require_macros();
      define_jsonb_operators(connection_);
    });
  }

  result<typed_result> describe(const typed_query& query) override {
    typed_result out;
    MOLDAU_TRY(
        as_statement(query.text, query.stop, [&] { out = describe_typed_result(connection_, adapt_typed(query)); }));
    return out;
  }

  result<typed_result> fetch(const typed_query& query) override {
    typed_result out;
    MOLDAU_TRY(as_statement(query.text, query.stop, [&] {
      const owned_result answer = start_statement(connection_, adapt_typed(query));
      const std::stop_callback interrupt(query.stop, [&] { duckdb_v2_connection_interrupt(connection_, nullptr); });
      out = read_typed_result(connection_, answer, query.result_bytes_max);
    }));
    return out;
  }

  void limit_allocations(std::int64_t each_bytes_max, std::int64_t total_bytes_max) override {
    set_allocation_limit(each_bytes_max, total_bytes_max);
  }

 private:
  void execute(const std::string& text) { execute_statement(connection_, text); }

  std::string adapt(const std::string& text, const plan_request& request, result_sink* sink) {
    const std::string checked = unqualify_json_transforms(connection_, text);
    return adapter_->adapt(
        context_.is_locked ? checked : rewrite_file_calls(file_connection_, context_.pipes, checked, context_.warn),
        request, sink);
  }

  std::string adapt_typed(const typed_query& query) {
    std::string text = unqualify_json_transforms(connection_, query.text);
    if (query.has_postgres_operators) text = use_postgres_operators(connection_, text);
    return query.is_adapted ? adapt(text, {}, nullptr) : adapter_->add_postgres_functions(text);
  }

  /// Runs the body, and forgets the tables and files that it has opened.
  result<void> as_statement(std::string_view text, const std::stop_token& stop, const std::function<void()>& body) {
    context_.stop = stop;
    auto done = catch_errors([&] {
      const std::stop_callback interrupt_files(stop,
                                               [&] { duckdb_v2_connection_interrupt(file_connection_, nullptr); });
      body();
      adapter_->warn_of_unplanned_words();
    });
    context_.json_files.clear();
    context_.file_queries.clear();
    context_.opened.clear();
    context_.adds_star_probe = false;
    const std::scoped_lock lock(context_.mutex);
    const auto failure = std::exchange(context_.failure, std::nullopt);
    if (!done && failure) done = std::unexpected(*failure);
    if (!done) {
      context_.pipes.restore_names(done.error().message);
      done.error().message = tidy_error_text(done.error().message, text);
    }
    if (context_.pipes.has_pipes() && context_.tables != nullptr) context_.tables->note_pipe();
    context_.pipes.finish_statement();
    return done;
  }

  void stream(const owned_result& answer, result_sink& sink) {
    // A PIVOT knows its columns only after the first fetch.
    std::optional<owned_chunk> chunk(get(duckdb_v2_result_fetch_chunk, answer));
    if (get(duckdb_v2_result_get_result_type, answer) != DUCKDB_V2_RESULT_TYPE_QUERY_RESULT) {
      std::ignore = get(duckdb_v2_result_drain, answer);
      return;
    }
    value_or_throw(sink.begin(read_column_names(answer, sink.takes_equal_names())));
    for (; *chunk != nullptr; chunk.emplace(get(duckdb_v2_result_fetch_chunk, answer))) write_chunk(*chunk, sink);
    value_or_throw(sink.finish());
  }

  void write_chunk(const owned_chunk& chunk, result_sink& sink) {
    const auto factory = get(duckdb_v2_connection_get_factory, connection_);
    const auto read = sink.wants_text() ? read_texts : read_values;
    std::vector<std::vector<connect::value>> columns;
    for (std::size_t i = 0; i < get(duckdb_v2_data_chunk_get_vector_count, chunk); ++i) {
      columns.push_back(read(factory, get(duckdb_v2_data_chunk_get_vector, chunk, i)));
    }
    for (const auto& [index, scale] : adapter_->earlier_scales()) {
      for (connect::value& cell : columns.at(index)) cell = trim_added_zeros(cell, scale);
    }
    std::vector<connect::value> row(columns.size());
    const std::size_t rows = get(duckdb_v2_data_chunk_get_size, chunk);
    for (std::size_t at = 0; at < rows; ++at) {
      for (std::size_t i = 0; i < row.size(); ++i) row[i] = std::move(columns[i].at(at));
      value_or_throw(sink.write(row));
    }
  }

  table_context context_;
  owned<duckdb_v2_environment_handle, duckdb_v2_environment_destroy> environment_{get(duckdb_v2_environment_create)};
  owned<duckdb_v2_instance_handle, duckdb_v2_instance_destroy> instance_{get(duckdb_v2_instance_create, environment_)};
  owned<duckdb_v2_connection_handle, duckdb_v2_connection_destroy> connection_{
      get(duckdb_v2_connection_create, instance_)};
  owned<duckdb_v2_connection_handle, duckdb_v2_connection_destroy> file_connection_{
      get(duckdb_v2_connection_create, instance_)};
  std::optional<statement_adapter> adapter_;
};

}  // namespace

extern "C" [[gnu::visibility("default")]] void moldau_open_sql_engine(const engine_options& options,
                                                                      result<std::unique_ptr<engine>>& out) {
  const auto opened = catch_errors([&] {
    const std::string_view version = view(get(duckdb_v2_library_version));
    if (version != duckdb_version) {
      throw error{errc::invalid_config,
                  fmt::format("the SQL engine needs DuckDB {}, but {} was loaded; check LD_LIBRARY_PATH",
                              duckdb_version, version)};
    }
    out = std::make_unique<database>(options);
  });
  if (!opened) out = std::unexpected(opened.error());
}

}  // namespace moldau::sql::duck
