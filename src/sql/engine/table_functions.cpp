#include "sql/engine/table_functions.hpp"

#include <fmt/ranges.h>

#include <algorithm>

#include "core/values/json.hpp"
#include "sql/engine/declared_types.hpp"
#include "sql/engine/files.hpp"
#include "sql/engine/filters.hpp"
#include "sql/engine/json_files.hpp"
#include "sql/engine/typed/narrow_columns.hpp"
#include "sql/engine/typed/typed_results.hpp"
#include "sql/engine/vectors.hpp"

namespace moldau::sql::duck {
namespace {

using error_slot = duckdb_v2_error_info_handle*;

/// One mention of a table in a query.
struct bound_table {
  std::shared_ptr<const table> source;
  row_filter filter = {};
};

struct running_scan {
  std::shared_ptr<table_scan> scan;
  /// The chosen columns, if the engine narrows any of them.
  std::vector<column> narrowed = {};
};

template <typename Setter, typename Info, typename State>
void store_state(Setter setter, Info info, State state) {
  duckdb_v2_opaque stored{.ptr = new State(std::move(state)),
                          .destroy = [](void* gone) { delete static_cast<State*>(gone); }};
  call(setter, info, &stored);
}

template <typename State, typename Getter, typename Info>
State& load_state(Getter getter, Info info) {
  return *static_cast<State*>(get(getter, info));
}

/// Runs a callback's body, and passes its error to DuckDB.
template <typename Getter, typename Info, typename Body>
void run_callback(Getter get_context, Info info, error_slot failed, const Body& body) {
  table_context* context = nullptr;
  const auto done = catch_errors([&] {
    context = &load_state<table_context>(get_context, info);
    body(*context->tables);
  });
  if (done) return;
  set_error(failed, done.error().message);
  if (context == nullptr) return;
  const std::scoped_lock lock(context->mutex);
  if (!context->failure) context->failure = done.error();
}

table_request read_arguments(duckdb_v2_factory_handle factory, duckdb_v2_function_bind_info_handle info,
                             table_view shown) {
  std::size_t index = 0;
  const auto next = [&] { return owned_value(get(duckdb_v2_function_bind_get_arg_value, info, index++)); };
  const auto next_text = [&] { return std::string(view(get(duckdb_v2_value_get_varchar, next()))); };
  return {.name = next_text(),
          .view = shown,
          .tail_records = shown == table_view::tail ? get(duckdb_v2_value_get_bigint, next()) : 0,
          .key_type = next_text(),
          .value_type = next_text(),
          .is_plain_name = next_text() == "name",
          .columns = read_declared_columns(factory, next())};
}

using table_opener = std::shared_ptr<const table> (*)(table_context&, duckdb_v2_factory_handle,
                                                      duckdb_v2_function_bind_info_handle);

template <table_view View>
std::shared_ptr<const table> open_topic(table_context& context, duckdb_v2_factory_handle factory,
                                        duckdb_v2_function_bind_info_handle info) {
  const table_request request = read_arguments(factory, info, View);
  return context.opened.emplace_back(request.name, value_or_throw(context.tables->open(request))).second;
}

/// `make_json_source` writes the call.
std::shared_ptr<const table> open_json(table_context& context, duckdb_v2_factory_handle,
                                       duckdb_v2_function_bind_info_handle info) {
  const owned_value argument(get(duckdb_v2_function_bind_get_arg_value, info, 0));
  const connect::value request = value_or_throw(values::parse_json(view(get(duckdb_v2_value_get_varchar, argument))));
  const connect::value& files = request["files"];
  std::vector<std::string> paths;
  for (const connect::value& path : files.items().empty() ? std::span(&files, 1) : files.items()) {
    paths.push_back(quote_text(context.pipes.to_file(std::string(path.text()))));
  }
  const std::string arguments = fmt::format("[{}]{}", fmt::join(paths, ", "), request["options"].text());
  std::shared_ptr<const table>& known = context.json_files[arguments];
  if (!known) known = open_json_files(context.instance, arguments, context.stop);
  return context.opened.emplace_back("", known).second;
}

template <table_opener Open>
void bind_table(duckdb_v2_function_bind_info_handle info, duckdb_v2_table_function_bind_info_handle out,
                duckdb_v2_context_handle context, error_slot failed) {
  run_callback(duckdb_v2_function_bind_get_user_data, info, failed, [&](catalog&) {
    auto& tables = load_state<table_context>(duckdb_v2_function_bind_get_user_data, info);
    const auto factory = get(duckdb_v2_context_get_factory, context);
    const auto source = Open(tables, factory, info);
    for (const column& one : source->columns()) {
      call(duckdb_v2_table_function_bind_add_result_column, out, str(one.name),
           parse_type(factory, tables.narrows_columns ? narrow_type_text(one) : type_text(one)));
    }
    if (tables.adds_star_probe && Open != &open_json)
      call(duckdb_v2_table_function_bind_add_result_column, out, str(star_probe_name), parse_type(factory, "BIGINT"));
    call(duckdb_v2_table_function_bind_set_cardinality, out, source->estimate_rows(), false);
    store_state(duckdb_v2_function_bind_set_bind_data, info, bound_table{source});
  });
}

void push_filters(duckdb_v2_table_function_filter_pushdown_info_handle info, duckdb_v2_context_handle,
                  error_slot failed) {
  run_callback(duckdb_v2_table_function_filter_pushdown_get_user_data, info, failed, [&](catalog&) {
    auto& bound = load_state<bound_table>(duckdb_v2_table_function_filter_pushdown_get_bind_data, info);
    bound.filter.children.push_back(read_filters(info));
  });
}

void start_scan(duckdb_v2_table_function_init_global_info_handle info, duckdb_v2_context_handle, error_slot failed) {
  run_callback(duckdb_v2_table_function_init_global_get_user_data, info, failed, [&](catalog&) {
    const auto& bound = load_state<bound_table>(duckdb_v2_table_function_init_global_get_bind_data, info);
    std::vector<std::size_t> chosen(get(duckdb_v2_table_function_init_global_get_column_count, info));
    for (std::size_t i = 0; i < chosen.size(); ++i)
      chosen[i] = get(duckdb_v2_table_function_init_global_get_column_index, info, i);
    running_scan started{value_or_throw(bound.source->scan(chosen, bound.filter))};
    if (load_state<table_context>(duckdb_v2_table_function_init_global_get_user_data, info).narrows_columns) {
      for (const std::size_t index : chosen) started.narrowed.push_back(bound.source->columns().at(index));
      if (std::ranges::equal(started.narrowed, started.narrowed, {}, narrow_type_text, type_text))
        started.narrowed.clear();
    }
    call(duckdb_v2_table_function_init_global_set_max_threads, info,
         std::max<std::size_t>(1, started.scan->readers_max()));
    store_state(duckdb_v2_table_function_init_global_set_global_state, info, std::move(started));
  });
}

void start_reader(duckdb_v2_table_function_init_local_info_handle info, duckdb_v2_context_handle, error_slot failed) {
  run_callback(duckdb_v2_table_function_init_local_get_user_data, info, failed, [&](catalog&) {
    const auto& running = load_state<running_scan>(duckdb_v2_table_function_init_local_get_global_state, info);
    store_state(duckdb_v2_table_function_init_local_set_local_state, info, running.scan->add_reader());
  });
}

void read_chunk(duckdb_v2_table_function_exec_info_handle info, duckdb_v2_context_handle context, error_slot failed) {
  run_callback(duckdb_v2_table_function_exec_get_user_data, info, failed, [&](catalog&) {
    const auto& reader = load_state<std::unique_ptr<batch_reader>>(duckdb_v2_table_function_exec_get_local_state, info);
    const auto chunk = get(duckdb_v2_table_function_exec_get_output_chunk, info);
    const auto& narrowed = load_state<running_scan>(duckdb_v2_table_function_exec_get_global_state, info).narrowed;
    if (!narrowed.empty())
      return write_narrow_rows(get(duckdb_v2_context_get_factory, context), *reader, narrowed, chunk);
    if (write_stored_rows(*reader, chunk)) return;
    const auto buffers = value_or_throw(reader->read(get(duckdb_v2_data_chunk_get_capacity, chunk)));
    for (std::size_t i = 0; i < buffers.size(); ++i)
      write_vector(buffers[i], get(duckdb_v2_data_chunk_get_vector, chunk, i));
  });
}

void resolve_file(duckdb_v2_replacement_scan_info_handle info, const std::string& path) {
  auto& context = load_state<table_context>(duckdb_v2_replacement_scan_get_user_data, info);
  if (!context.file_queries.contains(path))
    context.file_queries.emplace(path, make_file_query(context.file_connection, context.pipes, path, context.warn));
  const auto& query = context.file_queries.at(path);
  if (!query) return;
  call(duckdb_v2_replacement_scan_set_subquery, info, str(*query));
  const std::string name = path.substr(path.rfind('/') + 1);
  call(duckdb_v2_replacement_scan_set_alias, info, str(name.substr(0, name.find('.', 1))));
}

/// Several files get the columns and types of all. Unlike a subquery, a function keeps the virtual column `filename`.
void resolve_parquet_files(duckdb_v2_replacement_scan_info_handle info, duckdb_v2_context_handle context,
                           const std::string& pattern) {
  const auto factory = get(duckdb_v2_context_get_factory, context);
  call(duckdb_v2_replacement_scan_set_function_name, info, owned_name(get(duckdb_v2_qname_parse, str("read_parquet"))));
  call(duckdb_v2_replacement_scan_add_argument, info,
       owned_value(get(duckdb_v2_value_create_varchar, factory, str(pattern))));
  call(duckdb_v2_replacement_scan_add_named_argument, info, str("union_by_name"),
       owned_value(get(duckdb_v2_value_create_bool, factory, true)));
}

void resolve_name(duckdb_v2_replacement_scan_info_handle info, duckdb_v2_context_handle context, error_slot failed) {
  run_callback(duckdb_v2_replacement_scan_get_user_data, info, failed, [&](catalog& tables) {
    const owned_name parts(get(duckdb_v2_replacement_scan_get_name, info));
    std::string name;
    for (std::size_t i = 0; i < get(duckdb_v2_qname_get_part_count, parts); ++i) {
      name.append(i == 0 ? "" : ".").append(view(get(duckdb_v2_qname_get_part, parts, i)));
    }
    const bool is_locked = load_state<table_context>(duckdb_v2_replacement_scan_get_user_data, info).is_locked;
    if (!is_locked && !tables.is_table_name(name)) {
      if (fold_case(name).ends_with(".parquet") && name.find_first_of("*?[") != std::string::npos) {
        resolve_parquet_files(info, context, name);
      } else {
        resolve_file(info, name);
      }
      return;
    }
    call(duckdb_v2_replacement_scan_set_function_name, info, owned_name(get(duckdb_v2_qname_parse, str("topic"))));
    call(duckdb_v2_replacement_scan_add_argument, info,
         owned_value(get(duckdb_v2_value_create_varchar, get(duckdb_v2_context_get_factory, context), str(name))));
    call(duckdb_v2_replacement_scan_add_named_argument, info, str("called_by"),
         owned_value(get(duckdb_v2_value_create_varchar, get(duckdb_v2_context_get_factory, context), str("name"))));
  });
}

template <table_view View, table_opener Open = &open_topic<View>>
void register_function(duckdb_v2_connection_handle connection, std::string_view name, duckdb_v2_opaque context) {
  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  const owned<duckdb_v2_table_function_handle, duckdb_v2_table_function_destroy> function(
      get(duckdb_v2_table_function_create, factory));
  call(duckdb_v2_table_function_set_name, function, str(name));
  const auto signature = get(duckdb_v2_table_function_get_signature, function);
  const owned_type text = parse_type(factory, "VARCHAR");
  call(duckdb_v2_function_signature_add_parameter, signature, str("name"), text, nullptr,
       DUCKDB_V2_FUNCTION_PARAMETER_KIND_STANDARD);
  if (View == table_view::tail) {
    call(duckdb_v2_function_signature_add_parameter, signature, str("records"), parse_type(factory, "BIGINT"),
         owned_value(get(duckdb_v2_value_create_bigint, factory, 10)), DUCKDB_V2_FUNCTION_PARAMETER_KIND_STANDARD);
  }
  for (const std::string_view option : {"key_type", "value_type", "called_by"}) {
    call(duckdb_v2_function_signature_add_parameter, signature, str(option), text,
         owned_value(get(duckdb_v2_value_create_varchar, factory, str(""))),
         DUCKDB_V2_FUNCTION_PARAMETER_KIND_NAMED_ONLY);
  }
  call(duckdb_v2_function_signature_add_parameter, signature, str("columns"), make_any_type(factory),
       owned_value(get(duckdb_v2_value_create_varchar, factory, str(""))),
       DUCKDB_V2_FUNCTION_PARAMETER_KIND_NAMED_ONLY);
  call(duckdb_v2_table_function_set_user_data, function, &context);
  call(duckdb_v2_table_function_set_projection_pushdown, function, true);
  call(duckdb_v2_table_function_set_bind_callback, function, &bind_table<Open>);
  call(duckdb_v2_table_function_set_filter_pushdown_callback, function, &push_filters);
  call(duckdb_v2_table_function_set_init_global_callback, function, &start_scan);
  call(duckdb_v2_table_function_set_init_local_callback, function, &start_reader);
  call(duckdb_v2_table_function_set_exec_callback, function, &read_chunk);
  call(duckdb_v2_connection_register_table_function, connection, function);
}

}  // namespace

void register_table_functions(duckdb_v2_connection_handle connection, table_context& context) {
  duckdb_v2_opaque borrowed{.ptr = &context};
  register_function<table_view::all>(connection, "topic", borrowed);
  register_function<table_view::latest>(connection, "latest", borrowed);
  // It differs from `latest` only in a materialized view.
  register_function<table_view::latest>(connection, "lookup", borrowed);
  register_function<table_view::tail>(connection, "tail", borrowed);
  if (!context.is_locked) register_function<table_view::all, &open_json>(connection, "json_files", borrowed);
  const owned<duckdb_v2_replacement_scan_handle, duckdb_v2_replacement_scan_destroy> scan(
      get(duckdb_v2_replacement_scan_create, get(duckdb_v2_connection_get_factory, connection)));
  call(duckdb_v2_replacement_scan_set_user_data, scan, &borrowed);
  call(duckdb_v2_replacement_scan_set_callback, scan, &resolve_name);
  call(duckdb_v2_connection_register_replacement_scan, connection, scan);
}

}  // namespace moldau::sql::duck
