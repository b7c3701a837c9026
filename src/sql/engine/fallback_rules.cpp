#include "sql/engine/fallback_rules.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <set>

#include "sql/engine/source_type_rules.hpp"
#include "sql/engine/value_rules.hpp"
#include "sql/query/enum_lists.hpp"

namespace moldau::sql::duck {
namespace {

const traced_value& before_cast(const traced_value& value) {
  return value.uncast ? *value.uncast : value;
}

std::string cast_target(const traced_value& value) {
  return value.uncast ? fold_case(value.expression["type_expr"]["type_name"].text()) : "";
}

bool is_time_type(std::string_view name) {
  return name == "date" || name == "timestamp" || name == "timestamptz";
}

bool may_be_times(const traced_value& value) {
  return value.has(text_content::times) || value.has(text_content::unknown);
}

/// Whether the text may be a number such as `5.4`. A record's own fields and the results of `->>` have no sample.
bool may_have_fractions(const traced_value& value) {
  if (!value.is(type_kind::text)) return false;
  if (value.type->number_scale) return ranks_as_number(value) && *value.type->number_scale > 0;
  return value.has(text_content::numbers) || (value.has(text_content::unknown) && value.type->name.empty());
}

/// As in `2026` and `2026-03`, whose alphabetical order is that of time.
bool is_date_prefix(std::string_view text) {
  constexpr std::string_view date = "2000-01-01";
  return begins_with_date(std::string(text).append(date.substr(std::min(text.size(), date.size()))));
}

bool is_local_date(std::string_view text) {
  text_census census;
  census.add(text);
  const text_content content = census.content();
  return content >= text_content::month_first_dates && content <= text_content::other_dates;
}

tree with_function(const tree& call, const std::string& name) {
  return with(with(call, "function_name", name), "qualified_name",
              tree::map({{"path", tree::array({"system", "main", name})}}));
}

/// Empty unless the value is a list of an enum.
std::string_view find_item_enum_type(const traced_value& value) {
  return value.type ? item_enum_type_of(*value.type) : "";
}

tree enum_list_key(syntax_trees& syntax, const tree& list, std::string_view type) {
  return syntax.make("list_transform($1, lambda moldau_label: $2)",
                     {list, enum_key(syntax, syntax.make("moldau_label"), type)});
}

}  // namespace

bool is_search(std::string_view function) {
  static const std::set<std::string_view> searches = {"~~",
                                                      "~~*",
                                                      "!~~",
                                                      "!~~*",
                                                      "~~~",
                                                      "like_escape",
                                                      "ilike_escape",
                                                      "not_like_escape",
                                                      "not_ilike_escape",
                                                      "contains",
                                                      "regexp_matches",
                                                      "regexp_full_match"};
  return searches.contains(function);
}

tree with_arguments(const tree& call, const std::vector<tree>& arguments) {
  const auto earlier = call["arguments"].items();
  std::vector<tree> items;
  for (const tree& argument : arguments) {
    const tree name = items.size() < earlier.size() ? earlier[items.size()]["name"] : tree("");
    items.push_back(tree::map({{"name", name}, {"expression", argument}}));
  }
  return with(call, "arguments", tree::array(items));
}

void fallback_rules::warn_of_numbers(const traced_value& value) {
  if (!value.type || !is_numeric(value.type->content)) return;
  if (value.is(type_kind::text)) {
    notes_.warnings.insert(fmt::format(
        "{0} is text, so the query ranks it by the alphabet, although most of its values are numbers\n  write "
        "{1} to rank the numbers, or {0}::VARCHAR to keep this order",
        quote_name(value.type->name), suggest_number_cast(*value.type)));
  } else if (value.is(type_kind::json) && value.type->content != text_content::numbers) {
    notes_.warnings.insert(
        fmt::format("{} has numbers with separators or currencies, which the query takes as words\n  write {} to rank "
                    "the numbers",
                    quote_name(value.type->name), suggest_number_cast(*value.type)));
  }
}

void fallback_rules::warn_of_dates(const traced_value& value) {
  if (value.has(text_content::other_dates)) {
    notes_.warnings.insert(fmt::format(
        "{0} is text, so the query compares it by the alphabet; its values have an unclear order of day and month, "
        "a month's name, or AM and PM\n  name their form, as in strptime({0}, '%m/%d/%Y'), strptime({0}, '%d/%m/%Y'), "
        "strptime({0}, '%b %d, %Y') or strptime({0}, '%I:%M %p')::TIME",
        quote_name(value.type->name)));
  } else if (value.is(type_kind::json) && value.type->content == text_content::times) {
    notes_.warnings.insert(fmt::format(
        "{0} has both times and numbers, and the query ranks all numbers first\n  for milliseconds since 1970, write "
        "coalesce(epoch_ms(TRY_CAST({0} AS BIGINT)), TRY_CAST({0} ->> '$' AS TIMESTAMPTZ))",
        quote_name(value.type->name)));
  }
}

std::optional<tree> fallback_rules::group_key(const traced_value& value) {
  return is_mixed(value) ? std::optional(normalize_json(syntax_, value.expression)) : std::nullopt;
}

tree fallback_rules::number_text(const traced_value& operand) {
  if (!operand.type || !operand.type->number_scale) {
    ++notes_.open_casts;
    if (operand.type && is_numeric(operand.type->content)) {
      std::string_view cause = "some of its values aren't plain numbers";
      if (operand.type->content != text_content::numbers) {
        cause = "it is text with currencies, units or separators";
      } else if (operand.is(type_kind::text) && operand.origin && operand.origin->is_in_catalog) {
        cause = "some of its values aren't plain numbers, or a schema declares it as a string";
      }
      notes_.number_advice =
          fmt::format("{} is used as a number, but {}\n  write {}, which is null for a value such as NA",
                      quote_name(operand.type->name), cause, suggest_number_cast(*operand.type));
    }
    return operand.expression;
  }
  notes_.number_scale = std::max(notes_.number_scale, *operand.type->number_scale);
  const tree text =
      operand.is(type_kind::json) ? syntax_.make("moldau_json_text($1)", {operand.expression}) : operand.expression;
  return check_scale(syntax_, text, *operand.type->number_scale);
}

tree fallback_rules::to_time(const traced_value& text) {
  return syntax_.make("as_time($1)", {to_iso_text(syntax_, text.expression, text)});
}

std::optional<tree> fallback_rules::sort_key(const traced_value& value) {
  if (const auto type = find_enum_type(value); !type.empty()) return enum_key(syntax_, value.expression, type);
  if (const auto type = find_item_enum_type(value); !type.empty())
    return enum_list_key(syntax_, value.expression, type);
  if (ranks_as_number(value)) return syntax_.make("moldau_scalar_key(nullif($1, ''))", {value.expression});
  if (has_amounts(value)) return amount_key(syntax_, value.expression, value);
  if (is_extracted(value)) return syntax_.make("moldau_text_key($1)", {value.expression});
  if (value.is(type_kind::bytes) && value.type->is_header)
    return syntax_.make("moldau_scalar_key($1::VARCHAR)", {value.expression});
  warn_of_numbers(value);
  warn_of_dates(value);
  if (has_local_dates(value))
    return syntax_.make("moldau_time_key($1)", {to_iso_text(syntax_, value.expression, value)});
  if (may_be_times(value)) return syntax_.make("moldau_time_key($1)", {value.expression});
  // An empty text is a missing number.
  if (value.is(type_kind::json) && value.type->number_scale)
    return syntax_.make("moldau_scalar_key(nullif(moldau_json_text($1), ''))", {value.expression});
  if (value.is(type_kind::json)) return syntax_.make("moldau_scalar_key(moldau_json_text($1))", {value.expression});
  std::vector<tree> keys;
  bool is_needed = false;
  for (const traced_value& member : value.members) {
    const auto key = sort_key(member);
    is_needed = is_needed || key;
    keys.push_back(key.value_or(member.expression));
  }
  return is_needed ? std::optional(with_arguments(syntax_.make("row(1)"), keys)) : std::nullopt;
}

/// As in `(created, id) > ('2026-01-31 06:00', 7)`. Each pair of members is ranked as `ORDER BY` ranks the column.
fallback_rules::operands fallback_rules::compare_rows(const traced_value& row, const traced_value& other,
                                                      bool is_order) {
  if (!is_order || row.members.empty() || row.members.size() != other.members.size()) return std::nullopt;
  std::vector<tree> left;
  std::vector<tree> right;
  bool is_needed = false;
  for (std::size_t i = 0; i < row.members.size(); ++i) {
    const traced_value& first = before_cast(row.members[i]);
    const traced_value& second = before_cast(other.members[i]);
    traced_value like = second.is(type_kind::json) || !string_literal(first.expression).is_null()
                            ? second
                            : merge_values({first, second});
    const auto key = [&](const traced_value& of) {
      like.expression = syntax_.make(like.is(type_kind::json) ? "to_json($1)" : "$1::VARCHAR", {of.expression});
      return sort_key(like);
    };
    const auto is_text = [](const traced_value& one) {
      return one.is(type_kind::text) || !string_literal(one.expression).is_null();
    };
    const bool has_rule = like.is(type_kind::json) || ranks_as_number(like) || (is_text(first) && is_text(second));
    const auto first_key = has_rule ? key(first) : std::nullopt;
    // Text that has become a number has the marker of a cast.
    is_needed = is_needed || first_key || read_marker(first.expression["child"]).name == cast_marker;
    left.push_back(first_key.value_or(row.members[i].expression));
    right.push_back(first_key ? key(second).value() : other.members[i].expression);
  }
  if (!is_needed) return std::nullopt;
  const std::vector rows = {with_arguments(syntax_.make("row(1)"), left),
                            with_arguments(syntax_.make("row(1)"), right)};
  // The `CASE` gives both rows the same types. DuckDB has no `BETWEEN` for rows, so they become bytes.
  return std::pair(syntax_.make("create_sort_key(CASE WHEN true THEN $1 ELSE $2 END, 'ASC NULLS LAST')", rows),
                   syntax_.make("create_sort_key(CASE WHEN true THEN $2 ELSE $1 END, 'ASC NULLS LAST')", rows));
}

fallback_rules::operands fallback_rules::compare_enum(const traced_value& label, const traced_value& other,
                                                      bool is_order) {
  if (!is_order || other.is_null) return std::nullopt;
  if (!find_item_enum_type(label).empty()) {
    const std::string type = merge_enum_types(find_item_enum_type(label), find_item_enum_type(other));
    return std::pair(enum_list_key(syntax_, label.expression, type), enum_list_key(syntax_, other.expression, type));
  }
  if (find_enum_type(label).empty()) return std::nullopt;
  const std::string type = merge_enum_types(find_enum_type(label), find_enum_type(other));
  if (const std::string_view literal = string_literal(other.expression).text(); !fits_enum(type, literal))
    throw error{errc::invalid_request, fmt::format("{}{}", quote_text(literal), unknown_label_text)};
  return std::pair(enum_key(syntax_, label.expression, type), enum_key(syntax_, other.expression, type));
}

fallback_rules::operands fallback_rules::compare_json(const traced_value& json, const traced_value& other,
                                                      bool is_order) {
  const traced_value& plain = before_cast(json);
  if (!plain.is(type_kind::json) || other.is_null) return std::nullopt;
  const tree text = syntax_.make("moldau_json_text($1)", {plain.expression});
  if (is_order) warn_of_numbers(plain);
  if (is_order) warn_of_dates(plain);
  const auto key = [&](const tree& of) { return syntax_.make("moldau_scalar_key($1::VARCHAR)", {of}); };
  if (const std::string target = cast_target(json); !target.empty()) {
    if (is_order && is_time_type(target)) return std::pair(syntax_.make("as_time($1)", {text}), other.expression);
    // The binder's cast would round 5.4 to 5. Only a number can be less or greater than a number.
    if (!target.ends_with("int") && target != "integer" && target != "decimal") return std::nullopt;
    const tree number = is_order ? syntax_.make("CASE WHEN $1::DOUBLE IS NOT NULL THEN $1 END", {text}) : text;
    return std::pair(key(number), key(other.expression));
  }
  const traced_value& given = before_cast(other);
  // A literal with JSON's own quotes or brackets means JSON.
  const tree& literal = string_literal(given.expression);
  if (literal.text().find_first_of("\"[{") == 0) return std::nullopt;
  if (is_order && given.is(type_kind::json))
    return std::pair(key(text), key(syntax_.make("moldau_json_text($1)", {given.expression})));
  if (is_order && (given.is(type_kind::text) || !literal.is_null())) return std::pair(key(text), key(given.expression));
  if (!is_order && is_mixed(plain)) {
    const auto numbers = [&](const tree& given_text) {
      return std::pair(normalize_number_text(syntax_, text), normalize_number_text(syntax_, given_text));
    };
    if (given.is(type_kind::json)) return numbers(syntax_.make("moldau_json_text($1)", {given.expression}));
    if (given.is(type_kind::text) || literal.text().find_first_of("-0123456789") == 0) return numbers(given.expression);
  }
  return std::pair(syntax_.make("moldau_json_operand($1, $2)", {plain.expression, given.expression}),
                   syntax_.make("moldau_json_operand($2, $1)", {plain.expression, given.expression}));
}

/// Dates such as `1/31/2026` beside a literal or other text.
fallback_rules::operands fallback_rules::compare_dates(const traced_value& text, const traced_value& other,
                                                       bool is_order) {
  const tree& literal = string_literal(other.expression);
  if (literal.is_null() && !other.is(type_kind::text)) return std::nullopt;
  if (text.has(text_content::other_dates) && (is_order || begins_with_date(literal.text()))) warn_of_dates(text);
  if (!has_local_dates(text)) return std::nullopt;
  const bool is_same_form = literal.is_null() ? other.has(text.type->content) : literal.text().empty();
  if (!is_order && is_same_form) return std::nullopt;
  const auto key = [&](const traced_value& of, const traced_value& like) {
    return syntax_.make(is_order ? "nullif(moldau_time_key($1), '')" : "moldau_time_key($1)",
                        {to_iso_text(syntax_, of.expression, like)});
  };
  return std::pair(key(text, text), key(other, literal.is_null() ? other : text));
}

fallback_rules::operands fallback_rules::compare_amounts(const traced_value& text, const traced_value& other,
                                                         bool is_order) {
  const bool is_literal = !string_literal(other.expression).text().empty();
  if (!is_order || !has_amounts(text) || !(is_literal || has_amounts(other) || ranks_as_number(other)))
    return std::nullopt;
  return std::pair(amount_key(syntax_, text.expression, text),
                   amount_key(syntax_, other.expression, is_literal ? text : other));
}

/// Refuses to compare ISO 8601 with a literal such as `03/04/2026`.
fallback_rules::operands fallback_rules::check_time_literal(const traced_value& text, const traced_value& other,
                                                            bool is_order) {
  const std::string_view literal = string_literal(other.expression).text();
  if (!text.is(type_kind::text) || !string_literal(text.expression).is_null() || is_date_prefix(literal))
    return std::nullopt;
  const std::string message = fmt::format(
      "{} is compared with times in ISO 8601, but isn't one\n  write the year, month and day, as in '2026-01-31' or "
      "'2026-01-31 18:00'",
      quote_text(literal));
  if (text.has(text_content::times) && (is_order || is_local_date(literal)))
    throw error{errc::invalid_request, message};
  // The sample counts dates without a time as words, and says nothing about the results of `->>`.
  if (!is_order || !is_local_date(literal) || !(text.has(text_content::words) || text.has(text_content::unknown)))
    return std::nullopt;
  const tree reason = with(syntax_.make("''"), "literal", with(syntax_.make("''")["literal"], "text", message));
  return std::pair(
      syntax_.make("CASE WHEN $1 LIKE '____-__-__%' THEN error($2) ELSE $1 END", {text.expression, reason}),
      other.expression);
}

fallback_rules::operands fallback_rules::compare_extracted(const traced_value& text, const traced_value& other,
                                                           bool is_order) {
  if (!is_order || !is_extracted(text)) return std::nullopt;
  const std::string_view literal = string_literal(other.expression).text();
  if (literal.empty()) {
    if (!other.has(text_content::unknown)) return std::nullopt;
    return std::pair(syntax_.make("moldau_text_key($1)", {text.expression}),
                     syntax_.make("moldau_text_key($1)", {other.expression}));
  }
  text_census census;
  census.add(literal);
  if (!census.plain_scale()) return std::nullopt;
  // Other text keeps the order of the alphabet, because '2026' may be the start of a time.
  return std::pair(syntax_.make(R"(CASE WHEN moldau_is_number($1) THEN moldau_text_key($1)
      WHEN $1 < $2 THEN '' WHEN $1 > $2 THEN 'a' END)",
                                {text.expression, other.expression}),
                   syntax_.make("moldau_text_key($1)", {other.expression}));
}

fallback_rules::operands fallback_rules::compare_text(const traced_value& text, const traced_value& other,
                                                      bool is_order) {
  if (text.is_loose && other.is_loose && other.uncast) {
    --notes_.open_casts;
    const tree& given = other.uncast->expression;
    return std::pair(syntax_.make("moldau_text_operand($1, $2)", {to_iso_text(syntax_, text.expression, text), given}),
                     given);
  }
  // A date is its midnight, but the binder would cut the text to its date.
  if (is_order && cast_target(text) == "date" && text.uncast->is_loose) {
    --notes_.open_casts;
    return std::pair(to_time(*text.uncast), other.expression);
  }
  // The binder's cast would round 5.4 to 5.
  if (const std::string target = cast_target(text);
      !is_order && (target.ends_with("int") || target == "integer" || target == "decimal") && !text.uncast->is_loose &&
      may_have_fractions(*text.uncast)) {
    // Such text is mostly a whole number, for which the binder's cast is right, and much quicker than the key.
    if (!text.uncast->type->number_scale && (target == "integer" || target == "bigint")) {
      return std::pair(syntax_.make("CASE WHEN contains($1, '.') THEN $1::DECIMAL(38,18) ELSE $2::DECIMAL(38,18) END",
                                    {text.uncast->expression, text.expression}),
                       syntax_.make("$1::DECIMAL(38,18)", {other.expression}));
    }
    // Without a sample of plain numbers, a word stays an error.
    const char* const key = text.uncast->type->number_scale
                                ? "moldau_scalar_key($1)"
                                : "moldau_scalar_key(CASE WHEN $1::DOUBLE IS NOT NULL THEN $1 END)";
    return std::pair(syntax_.make(key, {text.uncast->expression}),
                     syntax_.make("moldau_scalar_key($1::VARCHAR)", {other.expression}));
  }
  if (!is_order || !text.is(type_kind::text) || !string_literal(text.expression).is_null()) return std::nullopt;
  if (!ranks_as_number(text)) warn_of_numbers(text);
  const std::string_view literal = string_literal(other.expression).text();
  const auto both = [&](const std::string& pattern) {
    return std::pair(syntax_.make(pattern, {text.expression}), syntax_.make(pattern, {other.expression}));
  };
  if (begins_with_time(literal)) return both("as_time($1)");
  if (ranks_as_number(text) && (!literal.empty() || other.is(type_kind::text)))
    return both("moldau_scalar_key(nullif($1, ''))");
  if (!may_be_times(text) || (!begins_with_date(literal) && !other.is(type_kind::text))) return std::nullopt;
  // An empty text is a missing time.
  if (text.has(text_content::times) || other.has(text_content::times) || !literal.empty())
    return both("nullif(moldau_time_key($1), '')");
  return both("moldau_time_key($1)");
}

std::optional<tree> fallback_rules::compare(std::string_view operation, const traced_value& given_left,
                                            const traced_value& given_right) {
  const auto left_text = normalize_compared_text(syntax_, given_left, given_right);
  const auto right_text = normalize_compared_text(syntax_, given_right, given_left);
  traced_value left = given_left;
  traced_value right = given_right;
  left.expression = left_text.value_or(left.expression);
  right.expression = right_text.value_or(right.expression);
  const bool is_order = operation.contains("THAN");
  const auto make = [&](const tree& first, const tree& second) {
    return with(syntax_.make("$1 = $2", {first, second}), "type", operation);
  };
  for (const auto rule :
       {&fallback_rules::compare_rows, &fallback_rules::compare_enum, &fallback_rules::compare_json,
        &fallback_rules::compare_dates, &fallback_rules::compare_amounts, &fallback_rules::check_time_literal,
        &fallback_rules::compare_extracted, &fallback_rules::compare_text}) {
    if (const auto found = (this->*rule)(left, right, is_order)) return make(found->first, found->second);
    if (const auto found = (this->*rule)(right, left, is_order)) return make(found->second, found->first);
  }
  return left_text || right_text ? std::optional(make(left.expression, right.expression)) : std::nullopt;
}

std::optional<tree> fallback_rules::unquote(const traced_value& argument) {
  if (cast_target(argument) != "varchar" || !argument.uncast->is(type_kind::json)) return std::nullopt;
  return syntax_.make("moldau_json_text($1)", {argument.uncast->expression});
}

/// `max(x)` and `max(x, n)`. The text itself decides between two spellings of one value.
std::optional<tree> fallback_rules::find_extreme(const tree& call, const std::vector<traced_value>& arguments) {
  const auto key = sort_key(arguments[0]);
  if (!key) return std::nullopt;
  const tree& value = arguments[0].expression;
  std::vector<tree> changed = {
      value, syntax_.make("CASE WHEN $1 IS NOT NULL AND $2 IS NOT NULL THEN {k: $2, v: $1} END", {value, *key})};
  if (arguments[0].is(type_kind::text) && !ranks_as_number(arguments[0]) && !has_amounts(arguments[0]))
    changed[1] = syntax_.make("$2 || chr(1) || $1", {value, *key});
  if (arguments.size() > 1) changed.push_back(arguments[1].expression);
  return with_arguments(with_function(call, fmt::format("arg_{}", call["function_name"].text())), changed);
}

/// `greatest` and `least`.
std::optional<tree> fallback_rules::choose_extreme(const tree& call, const std::vector<traced_value>& arguments) {
  traced_value any = merge_values(arguments);
  std::vector<tree> values;
  std::vector<tree> keys;
  for (const traced_value& argument : arguments) {
    any.expression = values.emplace_back(argument.expression);
    const auto key = sort_key(any);
    if (!key) return std::nullopt;
    keys.push_back(*key);
  }
  const tree list = syntax_.make("list_value(1)");
  return syntax_.make("list_extract($1, list_position($2, $3))",
                      {with_arguments(list, values), with_arguments(list, keys), with_arguments(call, keys)});
}

/// Writers of JSON escape different letters, and put spaces in different places. So a search also tries other forms.
std::optional<tree> fallback_rules::search_words(const tree& call, const std::vector<traced_value>& arguments) {
  const tree& pattern = string_literal(arguments[1].expression);
  const auto is_plain = [](unsigned char letter) {
    return letter < 0x80 && (std::isalnum(letter) != 0 || std::string_view("% -").contains(static_cast<char>(letter)));
  };
  if (!pattern.is_null() && std::ranges::all_of(pattern.text(), is_plain)) return std::nullopt;
  std::vector<tree> given;
  given.reserve(arguments.size());
  for (const traced_value& argument : arguments) given.push_back(argument.expression);
  const tree subject = given[0];
  const bool changes_case = subject["function_name"].text() == "lower" || subject["function_name"].text() == "upper";
  const tree value = changes_case ? subject["arguments"].items()[0]["expression"] : subject;
  std::vector<std::string> forms = {"moldau_unescaped($1)"};
  if (pattern.text().contains("\":"))
    forms.emplace_back(pattern.text().contains("\": ") ? "moldau_indented($1)" : "moldau_compact($1)");
  const std::string_view name = call["function_name"].text();
  const bool is_negated = name.starts_with('!') || name.starts_with("not_");
  tree out = call;
  for (const std::string& form : forms) {
    given[0] = syntax_.make(form, {value});
    if (changes_case) given[0] = with_arguments(subject, {given[0]});
    out = syntax_.make(is_negated ? "$1 AND coalesce($2, true)" : "$1 OR coalesce($2, false)",
                       {out, with_arguments(call, given)});
  }
  return out;
}

tree fallback_rules::check_nesting(const tree& json) {
  return syntax_.make(
      fmt::format("CASE WHEN moldau_check_nesting(({})::VARCHAR) THEN $1 END", make_marker(cast_marker, "$1")), {json});
}

std::optional<tree> fallback_rules::cast(const tree& expression, const traced_value& operand) {
  const tree& type = expression["type_expr"];
  const auto names_variant = [](this const auto& self, const tree& part) -> bool {
    return fold_case(part["type_name"].text()) == "variant" || std::ranges::any_of(part["children"].items(), self);
  };
  if (names_variant(type) && !operand.is(type_kind::text))
    return with(expression, "child", check_nesting(operand.expression));
  const std::string target = fold_case(type["type_name"].text());
  if (const auto digits = type["children"].items(); target == "decimal" && digits.size() == 2 && has_doubles(operand)) {
    const tree scale = syntax_.make(std::string(digits[1]["literal"]["text"].text()));
    return with(expression, "child", restore_tie(syntax_, operand.expression, scale));
  }
  const traced_value marked{.type = operand.marked_type};
  if (target == "varchar" && is_mixed(marked) && marked.type->content != text_content::unknown && !notes_.names_quotes)
    return syntax_.make("moldau_json_text($1)", {operand.expression});
  const bool is_time = is_time_type(target) || target == "time" || target == "timestamp_us" ||
                       target == "timestamp_ms" || target == "timestamp_s";
  return is_time ? cast_to_time(expression, operand) : std::nullopt;
}

std::optional<tree> fallback_rules::cast_to_time(const tree& expression, const traced_value& operand) {
  const std::string target = fold_case(expression["type_expr"]["type_name"].text());
  const traced_value source{.type = operand.marked_type ? operand.marked_type : operand.type};
  if (has_local_dates(source)) return with(expression, "child", to_iso_text(syntax_, operand.expression, source));
  // DuckDB would read `01/02/03` as a day in the year 1.
  if (source.has(text_content::other_dates) && !operand.is_loose) warn_of_dates(source);
  const std::string_view literal = string_literal(operand.expression).text();
  if (target != "timestamptz") {
    if (source.is(type_kind::json) && operand.marked_type) {
      const tree text = syntax_.make("moldau_json_text($1)", {operand.expression});
      return with(expression, "child", to_session_time_text(syntax_, text));
    }
    if (!may_be_times(source) || !literal.empty()) return std::nullopt;
    return with(expression, "child", to_session_time_text(syntax_, operand.expression));
  }
  // DuckDB refuses a space before the offset, as Ruby, Go and Git write it, and the comma of Python's logs.
  const bool may_have_space = may_be_times({.type = operand.marked_type}) ||
                              (begins_with_time(literal) && (literal.contains(" +") || literal.contains(" -")));
  if (!may_have_space) return std::nullopt;
  const tree joined =
      syntax_.make(R"(regexp_replace(replace($1, ',', '.'), ' ([-+]\d\d:?\d\d)( \w+)?$', '\1'))", {operand.expression});
  return syntax_.make("coalesce(TRY_CAST($1 AS TIMESTAMPTZ), $2)",
                      {operand.expression, with(expression, "child", joined)});
}

/// DuckDB interpolates with doubles, and cuts off the result. So 888 could become 887.999999.
tree fallback_rules::round_percentile(const tree& call, const std::vector<traced_value>& arguments) {
  constexpr int guard_digits = 2;
  constexpr int double_digits = 15;
  const column& type = *arguments[0].marked_type;
  const std::string finer =
      fmt::format("($1)::DECIMAL({},{})", std::min(type.precision + guard_digits, decimal_precision_max),
                  std::min(type.scale + guard_digits, decimal_precision_max));
  const tree guarded = with_arguments(
      call, {syntax_.make(make_marker(guarded_marker, finer), {arguments[0].expression}), arguments[1].expression});
  const auto round = [&](std::string_view number) {
    return fmt::format(
        "CASE WHEN abs({0})::DOUBLE < 1e{1} THEN printf('%.{2}g', ({0})::DOUBLE)::{3} ELSE ({0})::{3} END", number,
        double_digits - type.scale + percentile_digits, double_digits, type_text(type));
  };
  const bool is_list = fold_case(arguments[1].expression["type_expr"]["type_name"].text()) == "list";
  return syntax_.make(
      is_list ? fmt::format("list_transform($1, lambda moldau_item: {})", round("moldau_item")) : round("$1"),
      {guarded});
}

/// For the functions that take no sort key.
void fallback_rules::check_ranking(std::string_view function, const traced_value& value) {
  if (!value.type) return;
  if (!find_enum_type(value).empty()) {
    throw error{errc::invalid_request,
                fmt::format("{} can't follow the order of an enum; use ORDER BY, as in list(status ORDER BY status), "
                            "after unnest for an array, or cast the column to VARCHAR or VARCHAR[]",
                            function)};
  }
  if (value.type->number_scale && (function == "median" || is_numeric(value.type->content)))
    notes_.needs_numbers = notes_.needs_numbers || function == "median" || function.starts_with("quantile");
  warn_of_numbers(value);
  warn_of_dates(value);
  if (value.has(text_content::times) || has_local_dates(value)) {
    notes_.warnings.insert(
        fmt::format("{} ranks times in text by the alphabet; cast them to TIMESTAMPTZ first", function));
  } else if (is_extracted(value)) {
    notes_.warnings.insert(
        fmt::format("{} ranks the text of ->> by the alphabet\n  write (_value->>'price')::DOUBLE to rank numbers, or "
                    "(_value->>'name')::VARCHAR to keep this order",
                    function));
  } else if (value.is(type_kind::json)) {
    notes_.warnings.insert(
        fmt::format("{} ranks JSON by the alphabet; cast it first, as in {}", function,
                    value.type->name.empty() ? "TRY_CAST(price AS DOUBLE)" : suggest_number_cast(*value.type)));
  }
}

std::optional<tree> fallback_rules::call_function(const tree& call, const std::vector<traced_value>& arguments) {
  static const std::set<std::string_view> rankings = {
      "median", "quantile", "quantile_disc", "list_sort", "array_sort", "list_reverse_sort", "array_reverse_sort"};
  const std::string_view name = call["function_name"].text();
  if (arguments.empty()) return std::nullopt;
  const traced_value& first = arguments[0];
  if (name == "max" || name == "min") return find_extreme(call, arguments);
  if (name == "greatest" || name == "least") return choose_extreme(call, arguments);
  if (is_search(name) && first.is_record_value) return search_words(call, arguments);
  if (name == "round" && has_doubles(first)) {
    const tree digits = arguments.size() > 1 ? arguments[1].expression : syntax_.make("0");
    return with_arguments(call, {restore_tie(syntax_, first.expression, digits), digits});
  }
  if (name == "json_contains") {
    std::vector<tree> checked;
    checked.reserve(arguments.size());
    for (const traced_value& argument : arguments) checked.push_back(check_nesting(argument.expression));
    return with_arguments(call, checked);
  }
  if (name == "quantile_cont" && arguments.size() == 2 && first.marked_type &&
      first.marked_type->kind == type_kind::decimal)
    return round_percentile(call, arguments);
  if ((name == "median" || name == "quantile_cont" || name == "mad") && first.is(type_kind::decimal))
    notes_.cut_decimals.emplace(first.type->precision, first.type->scale);
  const std::string_view aggregate = arguments.size() > 1 ? string_literal(arguments[1].expression).text() : "";
  if (rankings.contains(name) || (name.starts_with("list_aggr") && (aggregate == "max" || aggregate == "min"))) {
    traced_value item = first;
    if (first.is(type_kind::list)) item.type = {first.type, first.type->children.data()};
    check_ranking(name, item);
  }
  const bool ranks_second =
      name.starts_with("arg_m") || name.starts_with("argm") || name == "max_by" || name == "min_by";
  const auto key = ranks_second && arguments.size() > 1 ? sort_key(arguments[1]) : std::nullopt;
  if (!key) return std::nullopt;
  std::vector<tree> changed = {first.expression, *key};
  if (arguments.size() > 2) changed.push_back(arguments[2].expression);
  return with_arguments(call, changed);
}

}  // namespace moldau::sql::duck
