#include "streams/topology/topic_pattern.hpp"

#include <utility>

#include "core/values/java_pattern.hpp"

namespace moldau::streams {

struct topic_pattern::compiled {
  values::java_pattern expression;
};

result<topic_pattern> topic_pattern::compile(const std::string& text) {
  MOLDAU_TRY_ASSIGN(values::java_pattern expression, values::java_pattern::compile_for_topics(text));
  topic_pattern out;
  out.compiled_ = std::make_shared<const compiled>(compiled{std::move(expression)});
  return out;
}

bool topic_pattern::matches(std::string_view topic) const {
  // Only a name that isn't UTF-8, or deeply nested look-aheads, can make the match fail.
  return compiled_->expression.matches(topic).value_or(false);
}

}  // namespace moldau::streams
