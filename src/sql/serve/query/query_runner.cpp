#include "sql/serve/query/query_runner.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sql/query/engine.hpp"
#include "sql/serve/query/literals.hpp"
#include "sql/serve/query/pg_catalog.hpp"
#include "sql/serve/query/served_catalog.hpp"
#include "sql/serve/query/translation.hpp"

namespace moldau::serve {

class query_runner::user_engine {
 public:
  user_engine(std::shared_ptr<account> of, const query_request& first, const options& with, table_registry& tables)
      : user(std::move(of)), time_zone(first.time_zone), is_postgres(first.is_postgres), tables_(user, with, tables) {}

  result<void> open(const options& with) {
    const sql::engine_lock lock{.memory_bytes = static_cast<std::uint64_t>(with.query_memory_bytes),
                                .threads = with.query_threads};
    std::vector<std::string> startup = {"SET GLOBAL TimeZone = " + sql::quote_text(time_zone)};
    if (is_postgres)
      startup.insert(startup.end(),
                     {"SET GLOBAL default_null_order = 'postgres'", "SET GLOBAL ieee_floating_point_ops = false"});
    MOLDAU_TRY_ASSIGN(
        engine_,
        sql::open_engine({.tables = &tables_, .lock = lock, .startup = std::move(startup), .defers_macros = true}));
    typed_ = dynamic_cast<sql::typed_engine*>(engine_.get());
    if (typed_ == nullptr) return fail(errc::invalid_config, "the SQL engine is of another release than the program");
    // One more share is for the idle engines.
    typed_->limit_allocations(with.query_memory_bytes, (queries_max + 1) * with.query_memory_bytes);
    return is_postgres ? typed_->use_postgres_types() : result<void>();
  }

  result<query_answer> run(const query_request& request, std::size_t result_bytes_max, const std::stop_token& stop) {
    auto found = answer(request, result_bytes_max, stop);
    auto warnings = tables_.finish_statement();
    MOLDAU_TRY(found.transform([](const auto&) {}));
    MOLDAU_TRY(warnings);
    return query_answer{*std::move(found), *std::move(warnings)};
  }

  const std::shared_ptr<account> user;
  const std::string time_zone;
  const bool is_postgres;

 private:
  result<sql::typed_result> answer(const query_request& request, std::size_t result_bytes_max,
                                   const std::stop_token& stop) {
    std::vector<std::string> arguments = request.arguments;
    MOLDAU_TRY_ASSIGN(translated_query query, translate_query(request.text, arguments, request.is_postgres));
    if (query.needs_catalog) MOLDAU_TRY(define_catalog());
    tables_.begin_statement({.stop = stop});
    MOLDAU_TRY_ASSIGN(sql::statement parsed, engine_->parse(query.text));
    tables_.begin_statement({.stop = stop,
                             .waits_for_writes = request.waits_for_writes && !request.only_describes,
                             .needs_all_fields = parsed.may_have_star,
                             .hides_topics = request.only_describes,
                             .described = query.described});
    if (!request.only_describes && std::ranges::any_of(arguments, is_untyped_fraction)) {
      MOLDAU_TRY(type_fractions(request, stop, arguments));
      MOLDAU_TRY_ASSIGN(query, translate_query(request.text, arguments, request.is_postgres));
      parsed.text = query.text;
    }
    // The catalog's texts are names, whose order is that of the alphabet.
    sql::typed_query typed{query.explain + parsed.text, !query.reads_catalog, stop, result_bytes_max, is_postgres};
    if (!request.only_describes) {
      auto fetched = typed_->fetch(typed);
      if (!fetched && !stop.stop_requested() && tables_.widen_samples()) fetched = typed_->fetch(typed);
      if (!fetched && fetched.error().code == errc::message_too_large)
        fetched.error().message = "the result exceeds --query-memory; read it in parts, with a condition or a LIMIT";
      return fetched;
    }
    std::vector<result_field> parameters(arguments.size(), {.kind = result_kind::unknown});
    if (std::ranges::contains(arguments, "")) {
      MOLDAU_TRY(infer_parameters(request, stop, arguments, parameters));
      MOLDAU_TRY_ASSIGN(query, translate_query(request.text, arguments, request.is_postgres));
      typed.text = query.explain + query.text;
    }
    MOLDAU_TRY_ASSIGN(sql::typed_result described, typed_->describe(typed));
    described.parameters = std::move(parameters);
    return described;
  }

  /// DuckDB would round the text '1.555' to the type of the column that it is compared with.
  result<void> type_fractions(const query_request& request, const std::stop_token& stop,
                              std::vector<std::string>& arguments) {
    std::vector<std::string> open = arguments;
    std::ranges::replace_if(open, is_untyped_fraction, "");
    std::vector<result_field> types(arguments.size(), {.kind = result_kind::unknown});
    MOLDAU_TRY(infer_parameters(request, stop, open, types));
    for (std::size_t i = 0; i < arguments.size(); ++i) {
      const result_kind kind = types[i].kind;
      if (kind != result_kind::decimal && (kind < result_kind::int16 || kind > result_kind::int64)) continue;
      MOLDAU_TRY_ASSIGN(arguments[i], make_literal(kind, find_untyped_number(arguments[i])));
    }
    return {};
  }

  /// DuckDB stops at the first parameter whose place doesn't tell its type. That one gets a likely type, and the others
  /// another try.
  result<void> infer_parameters(const query_request& request, const std::stop_token& stop,
                                std::vector<std::string>& arguments, std::vector<result_field>& types) {
    const auto choose = [&](std::size_t index, result_field type) {
      arguments[index] = make_null_literal(type);
      types[index] = std::move(type);
    };
    const auto bind = [&](const translated_query& query) { return typed_->describe({query.text, false, stop}); };
    while (std::ranges::contains(arguments, "")) {
      if (stop.stop_requested()) return fail(errc::cancelled);
      MOLDAU_TRY_ASSIGN(const translated_query query, translate_query(request.text, arguments, request.is_postgres));
      bool has_found = false;
      for (const result_field& one : bind(query).value_or(sql::typed_result()).parameters) {
        const std::size_t number = std::strtoul(one.name.c_str(), nullptr, 10);
        if (one.kind == result_kind::unknown || number == 0 || number > arguments.size() ||
            !arguments[number - 1].empty())
          continue;
        choose(number - 1,
               query.lists.contains(number) ? result_field{.kind = result_kind::list, .children = {one}} : one);
        has_found = true;
      }
      if (has_found) continue;
      const auto index = static_cast<std::size_t>(std::ranges::find(arguments, "") - arguments.begin());
      if (!query.operands.contains(index + 1)) {
        const result_field text{.kind = result_kind::text};
        choose(index,
               query.lists.contains(index + 1) ? result_field{.kind = result_kind::list, .children = {text}} : text);
        continue;
      }
      for (const result_kind kind : {result_kind::decimal, result_kind::interval, result_kind::int32}) {
        choose(index, {.kind = kind});
        MOLDAU_TRY_ASSIGN(const translated_query tried, translate_query(request.text, arguments, request.is_postgres));
        if (bind(tried)) break;
      }
    }
    return {};
  }

  result<void> define_catalog() {
    if (has_catalog_) return {};
    tables_.begin_statement({.hides_topics = true});
    for (const std::string& definition : list_catalog_definitions()) MOLDAU_TRY(engine_->fetch_texts(definition));
    has_catalog_ = true;
    return {};
  }

  served_catalog tables_;
  std::unique_ptr<sql::engine> engine_;
  sql::typed_engine* typed_ = nullptr;
  bool has_catalog_ = false;
};

query_runner::query_runner(const options& with, table_registry& tables) : options_(with), tables_(tables) {}
query_runner::~query_runner() = default;

result<std::unique_ptr<query_runner::user_engine>> query_runner::take(const std::shared_ptr<account>& user,
                                                                      const query_request& request) {
  {
    const std::scoped_lock lock(mutex_);
    const auto found = std::ranges::find_if(idle_, [&](const auto& one) {
      return one->user == user && one->time_zone == request.time_zone && one->is_postgres == request.is_postgres;
    });
    if (found != idle_.end()) {
      std::unique_ptr<user_engine> out = std::move(*found);
      idle_.erase(found);
      return out;
    }
  }
  auto out = std::make_unique<user_engine>(user, request, options_, tables_);
  MOLDAU_TRY(out->open(options_));
  return out;
}

result<query_answer> query_runner::run(const std::shared_ptr<account>& user, const query_request& request,
                                       std::size_t result_bytes_max, const std::stop_token& stop) {
  constexpr std::size_t idle_engines_max = 8;
  if (stop.stop_requested()) return fail(errc::cancelled);
  MOLDAU_TRY_ASSIGN(std::unique_ptr<user_engine> engine, take(user, request));
  auto answer = engine->run(request, result_bytes_max, stop);
  // DuckDB refuses all queries after an internal error.
  if (!answer && (answer.error().message.contains("INTERNAL") || answer.error().message.contains("FATAL")))
    return answer;
  const std::scoped_lock lock(mutex_);
  idle_.push_front(std::move(engine));
  if (idle_.size() > idle_engines_max) {
    engine = std::move(idle_.back());
    idle_.pop_back();
  }
  return answer;
}

}  // namespace moldau::serve
