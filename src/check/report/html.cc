// The history and the verdict as data for the page in report.html.
#include <fmt/format.h>

#include <algorithm>

#include "check/report/anomaly.h"
#include "check/report/page.h"
#include "check/report/parts.h"
#include "check/report/report.h"
#include "check/report_html.h"
#include "text/json_writer.h"

namespace kvorum::check {
namespace {

// `transactions` has the places of each transaction's operations on the page.
void append_anomaly_data(const History& history, const Anomaly& anomaly, const PageData& page,
                         std::string& json) {
  json += R"("anomaly":)";
  append_anomaly_json(history, anomaly, json);
  std::vector<std::string> transactions;
  for (auto places : anomaly.transactions) {
    for (auto& i : places) {
      i = static_cast<std::uint32_t>(page.place(i).value_or(0));
    }
    transactions.push_back(fmt::format("[{}]", fmt::join(places, ",")));
  }
  json += fmt::format(R"(,"transactions":[{}],)", fmt::join(transactions, ","));
}

}  // namespace

std::string explain_html(const History& history, const Verdict& verdict, const std::string& weaker,
                         const std::string& command, const std::vector<Verdict>& all) {
  constexpr std::size_t kMaxOperations = 20'000;  // that a browser still moves about smoothly
  std::string json = "{";
  append_member("file", history.source, json);
  append_member("weaker", weaker, json);
  append_member("command", command.empty() ? plain_command(history, verdict) : command, json);
  json += "\"models\":[";
  for (const auto& one : all) {
    json += &one == all.data() ? "[" : ",[";
    append_json_string(to_string(one.model), json);
    json += fmt::format(",\"{}\",", to_string(one.answer));
    append_json_string(page_sentence(one), json);
    json += ']';
  }
  json += R"(],"warnings":)";
  JsonWriter(json).array_of(history.warnings);
  json += ',';
  const PageData page(history, verdict, kMaxOperations);
  if (!verdict.anomaly.type.empty()) {
    append_anomaly_data(history, verdict.anomaly, page, json);
  }
  page.append(json);
  json += '}';
  return filled(kReportPage, json);
}

}  // namespace kvorum::check
