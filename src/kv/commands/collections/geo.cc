// Places on the earth as sorted sets: a score has 26 bits each of longitude and latitude, one by
// one.
#include <algorithm>
#include <cmath>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/collections/geo_cover.h"
#include "kv/commands/collections/geo_order.h"
#include "kv/commands/collections/geo_polygon.h"
#include "kv/commands/strings/write_options.h"
#include "kv/legacy/rules.h"

namespace kvorum::kv {
namespace {

constexpr double kPi = 3.14159265358979323846;
constexpr double kScores = 0x1p52;  // those of places are below

// The even bits of a score, moved together.
std::uint64_t gathered(std::uint64_t bits) {
  bits &= 0x5555555555555555;
  bits = (bits | bits >> 1) & 0x3333333333333333;
  bits = (bits | bits >> 2) & 0x0f0f0f0f0f0f0f0f;
  bits = (bits | bits >> 4) & 0x00ff00ff00ff00ff;
  bits = (bits | bits >> 8) & 0x0000ffff0000ffff;
  return (bits | bits >> 16) & ((1U << kGeoBits) - 1);
}

std::uint64_t cell_of(double value, double most) {
  constexpr double kCells = 1 << kGeoBits;
  return static_cast<std::uint32_t>((value + most) / (2 * most) * kCells);
}

std::uint64_t geo_score(const Place& place, double most_latitude = kMostLatitude) {
  return cell_score(cell_of(place.longitude, kMostLongitude),
                    cell_of(place.latitude, most_latitude));
}

// The middle of the cell.
double middle(std::uint64_t cell, double most) {
  constexpr double kCells = 1 << kGeoBits;
  const auto low = -most + static_cast<double>(cell) / kCells * (2 * most);
  const auto high = -most + static_cast<double>(cell + 1) / kCells * (2 * most);
  return std::clamp((low + high) / 2, -most, most);
}

Place place_of(double score) {
  const auto bits = static_cast<std::uint64_t>(std::clamp(score, 0.0, kScores));  // of any set
  return {middle(gathered(bits >> 1), kMostLongitude), middle(gathered(bits), kMostLatitude)};
}

double radians(double degrees) { return degrees * (kPi / 180); }

double along_meridian(double a, double b) { return kEarth * std::fabs(radians(b) - radians(a)); }

double distance(const Place& a, const Place& b) {
  const auto v = std::sin((radians(b.longitude) - radians(a.longitude)) / 2);
  if (v == 0) {
    return along_meridian(a.latitude, b.latitude);
  }
  const auto u = std::sin((radians(b.latitude) - radians(a.latitude)) / 2);
  return 2 * kEarth *
         std::asin(std::sqrt(u * u + std::cos(radians(a.latitude)) * std::cos(radians(b.latitude)) *
                                         v * v));
}

// Metres. Nothing: it is no unit, and that was answered.
std::optional<double> unit_at(const CallStep& step, std::size_t at) {
  constexpr std::pair<ByteView, double> kUnits[] = {
      {"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};
  for (const auto& [name, metres] : kUnits) {
    if (same_word(step.arg(at), name)) {
      return metres;
    }
  }
  refuse(step, "unsupported unit provided. please use M, KM, FT, MI");
  return std::nullopt;
}

std::optional<double> number_at(const CallStep& step, std::size_t at, const char* otherwise) {
  const auto number = parse_double(step.arg(at));
  if (!number) {
    refuse(step, otherwise);
  }
  return number;
}

std::optional<Place> place_at(const CallStep& step, std::size_t at) {
  const auto longitude = number_at(step, at, "value is not a valid float");
  const auto latitude =
      longitude ? number_at(step, at + 1, "value is not a valid float") : std::nullopt;
  if (!latitude) {
    return std::nullopt;
  }
  if (std::fabs(*longitude) > kMostLongitude || std::fabs(*latitude) > kMostLatitude) {
    refuse(step,
           fmt::format("invalid longitude,latitude pair {:.6f},{:.6f}", *longitude, *latitude));
    return std::nullopt;
  }
  return Place{*longitude, *latitude};
}

void reply_place(const Place& place, ReplyWriter& reply) {
  reply.array(2);
  reply.real(format_float(place.longitude));
  reply.real(format_float(place.latitude));
}

struct GeoQuery {
  std::optional<Place> center;
  std::optional<double> radius;  // metres, as all
  double width = 0, height = 0;
  std::optional<Polygon> polygon;
  double unit = 0;  // 0: neither shape was named
  bool with_place = false, with_distance = false, with_score = false;
  std::int64_t count = 0;  // 0: all
  bool any = false;        // of the first ones that are found
  int order = 0;           // 1: the nearest first
  bool stores_distance = false;
};

struct Found {
  ByteView member;
  double score = 0;
  double distance = 0;
};

std::optional<double> distance_within(const GeoQuery& query, const Place& place) {
  const auto& center = *query.center;
  const auto away = distance(center, place);
  if (query.polygon) {
    return query.polygon->contains(place) ? std::optional(away) : std::nullopt;
  }
  if (query.radius) {
    return away <= *query.radius ? std::optional(away) : std::nullopt;
  }
  const auto east = distance(place, {center.longitude, place.latitude});
  return along_meridian(center.latitude, place.latitude) <= query.height / 2 &&
                 east <= query.width / 2
             ? std::optional(away)
             : std::nullopt;
}

// The cells within an angle of a coordinate, with a margin for rounding errors.
CellRange cells_around(double center, double angle, double most) {
  const auto cell = static_cast<std::int64_t>(cell_of(center, most));
  const auto cells = static_cast<std::int64_t>(angle / radians(2 * most) * (1 << kGeoBits)) + 2;
  return {cell - cells, cell + cells};
}

// Ascending ranges of scores that contain every match.
std::vector<ScoreRange> candidate_scores(const GeoQuery& query) {
  if (query.polygon) {
    const auto low = query.polygon->south_west();
    const auto high = query.polygon->north_east();
    const auto between = [](double from, double to, double most) {
      return cells_around((from + to) / 2, radians(to - from) / 2, most);
    };
    return cover_cells(between(low.longitude, high.longitude, kMostLongitude),
                       between(low.latitude, high.latitude, kMostLatitude));
  }
  const auto [longitude, latitude] = *query.center;
  const auto north = std::min(query.radius.value_or(query.height / 2) / kEarth, kPi);
  const auto east = std::min(query.radius.value_or(query.width / 2) / kEarth, kPi);
  // The haversine formula, solved for the longitude at the latitude nearest to a pole.
  const auto highest = std::min(radians(std::fabs(latitude)) + north, radians(kMostLatitude));
  const auto sine = std::sin(east / 2) / std::cos(highest);
  const auto sideways = sine < 0.99 ? 2 * std::asin(sine) : kPi;
  return cover_cells(cells_around(longitude, sideways, kMostLongitude),
                     cells_around(latitude, north, kMostLatitude));
}

// The same as ranks.
std::vector<Span> candidate_ranks(const GeoQuery& query, const Elements& places) {
  if (places.large() == nullptr) {
    return {{0, places.size()}};
  }
  const auto rank_of = [&](std::uint64_t bits, std::size_t from) {
    const auto score = static_cast<double>(bits);
    return places.lower(score, [score](const Element& other) { return other.score < score; }, from);
  };
  std::vector<Span> ranks;
  for (const auto scores : candidate_scores(query)) {
    const auto first = rank_of(scores.first, 0);
    ranks.push_back({first, rank_of(scores.end, first)});
  }
  return ranks;
}

// In the order of their scores.
// Nothing: it needs too much memory, and that was answered.
std::optional<std::vector<Found>> find_in_shape(const CallStep& step, const GeoQuery& query,
                                                const Elements& places) {
  constexpr std::size_t kFewPlaces = 16;
  std::vector<Found> found;
  found.reserve(kFewPlaces);
  for (const auto ranks : candidate_ranks(query, places)) {
    if (!reserve_range(step.table, places, ranks, RangeUse::kScan)) {
      return std::nullopt;
    }
    auto element = places.from(ranks.first);
    for (auto left = ranks.size(); left > 0; --left, ++element) {
      work::charge(work::kLookupNs);
      if (!(element->score >= 0 && element->score < kScores)) {
        continue;  // not of GEOADD, and nowhere
      }
      if (const auto away = distance_within(query, place_of(element->score))) {
        work::push_back(found, {element->name, element->score, *away});
        if (!reserve_memory(step.table, {.working = found.size() * kWorkElementBytes})) {
          return std::nullopt;
        }
        if (query.any && std::ssize(found) == query.count) {
          return found;
        }
      }
    }
  }
  return found;
}

std::optional<std::vector<Found>> search(const CallStep& step, const GeoQuery& query,
                                         const Elements& places) {
  auto matches = find_in_shape(step, query, places);
  if (!matches) {
    return std::nullopt;
  }
  auto& found = *matches;
  if (query.order != 0 || (query.count > 0 && !query.any)) {
    work::stable_sort(found, [&query](const Found& a, const Found& b) {
      return query.order < 0 ? b.distance < a.distance : a.distance < b.distance;
    });
  } else if (found.size() > 1 && !query.polygon && !legacy::orders_places_by_score(step.command)) {
    const auto east = query.radius.value_or(query.width / 2);
    const auto north = query.radius.value_or(query.height / 2);
    const GeoOrder order(*query.center,
                         {east, north, query.radius.value_or(std::hypot(east, north))});
    work::stable_sort(found, [&order](const Found& a, const Found& b) {
      return order.rank(a.score) < order.rank(b.score);
    });
  }
  if (query.count > 0 && found.size() > static_cast<std::size_t>(query.count)) {
    found.resize(static_cast<std::size_t>(query.count));
  }
  std::size_t bytes = 0;
  for (const auto& one : found) {
    bytes += one.member.size() + (query.with_place ? 6 : 2) * kReplyElementBytes;
  }
  return reserve_memory(step.table, {.output = bytes}) ? std::move(matches) : std::nullopt;
}

// Reads the options that all have from the argument `at` on. False: that was answered.
bool read_geo_option(const CallStep& step, std::size_t& at, GeoQuery& query) {
  const auto word = upper(step.arg(at));
  if (word == "WITHCOORD" || word == "WITHDIST" || word == "WITHHASH") {
    (word == "WITHCOORD"  ? query.with_place
     : word == "WITHDIST" ? query.with_distance
                          : query.with_score) = true;
  } else if (word == "ASC" || word == "DESC") {
    query.order = word == "ASC" ? 1 : -1;
  } else if (word == "ANY") {
    query.any = true;
  } else if (word == "COUNT" && at + 1 < step.count()) {
    const auto count = integer(step, ++at);
    if (!count) {
      return false;
    }
    if (*count <= 0) {
      refuse(step, "COUNT must be > 0");
      return false;
    }
    query.count = *count;
  } else if ((word == "STORE" || word == "STOREDIST") &&
             legacy::lacks_georadius_store(step.command)) {
    refuse(step, "GEORADIUS only reads: use GEOSEARCHSTORE");
    return false;
  } else {
    refuse(step, ErrorCode::kSyntax);
    return false;
  }
  return true;
}

// False: that was answered.
bool read_center(const CallStep& step, const Elements& places, ByteView member, GeoQuery& query) {
  const auto found = places.find(member);
  if (!found) {
    refuse(step, "could not decode requested zset member");
    return false;
  }
  query.center = place_of(found->score);
  return true;
}

bool read_radius(const CallStep& step, std::size_t at, GeoQuery& query) {
  const auto radius = number_at(step, at, "need numeric radius");
  if (!radius) {
    return false;
  }
  if (*radius < 0) {
    refuse(step, "radius cannot be negative");
    return false;
  }
  const auto unit = unit_at(step, at + 1);
  query.unit = unit.value_or(0);
  query.radius = *radius * query.unit;
  return unit.has_value();
}

bool read_box(const CallStep& step, std::size_t at, GeoQuery& query) {
  const auto width = number_at(step, at, "need numeric width");
  const auto height = width ? number_at(step, at + 1, "need numeric height") : std::nullopt;
  if (!height) {
    return false;
  }
  if (*width < 0 || *height < 0) {
    refuse(step, "height or width cannot be negative");
    return false;
  }
  const auto unit = unit_at(step, at + 2);
  query.unit = unit.value_or(0);
  query.width = *width * query.unit;
  query.height = *height * query.unit;
  return unit.has_value();
}

// BYPOLYGON at `at`, which moves to its last coordinate. Returns false after sending an error.
bool read_polygon(const CallStep& step, std::size_t& at, GeoQuery& query) {
  const auto count = parse_integer(step.arg(++at));
  if (!count || *count < 3 || static_cast<std::size_t>(*count) > (step.count() - at - 1) / 2) {
    refuse(step, count ? "GEOSEARCH BYPOLYGON must have at least 3 vertices"
                       : "invalid number of vertices");
    return false;
  }
  std::vector<Place> vertices;
  for (; std::ssize(vertices) < *count; at += 2) {
    const auto vertex = place_at(step, at + 1);
    if (!vertex) {
      return false;
    }
    vertices.push_back(*vertex);
  }
  query.center = query.polygon.emplace(std::move(vertices)).center();
  query.unit = 1;
  return true;
}

// GEOSEARCH's arguments from `at` on. Nothing: that was answered.
std::optional<GeoQuery> read_geo_query(const CallStep& step, std::size_t at, bool stores,
                                       const Elements& places) {
  GeoQuery query;
  int centers = 0, shapes = 0;
  for (; at < step.count(); ++at) {
    const auto word = upper(step.arg(at));
    const auto left = step.count() - at - 1;
    bool fits = true;
    const bool repeats =
        (word.starts_with("FROM") && centers > 0) || (word.starts_with("BY") && shapes > 0);
    if (repeats && !legacy::checks_geo_syntax_late(step.command)) {
      refuse(step, ErrorCode::kSyntax);
      fits = false;
    } else if (word == "FROMMEMBER" && left >= 1) {
      ++centers;
      fits = places.size() == 0 || read_center(step, places, step.arg(at + 1), query);
      at += 1;
    } else if (word == "FROMLONLAT" && left >= 2) {
      ++centers;
      query.center = place_at(step, at + 1);
      fits = query.center.has_value();
      at += 2;
    } else if (word == "BYRADIUS" && left >= 2) {
      ++shapes;
      fits = read_radius(step, at + 1, query);
      at += 2;
    } else if (word == "BYBOX" && left >= 3) {
      ++shapes;
      fits = read_box(step, at + 1, query);
      at += 3;
    } else if (word == "BYPOLYGON" && left >= 2 && centers == 0 &&
               !legacy::lacks_redis8_options(step.command)) {
      centers = shapes = 1;
      fits = read_polygon(step, at, query);
    } else if (word == "STOREDIST" && stores) {
      query.stores_distance = true;
    } else {
      fits = read_geo_option(step, at, query);
    }
    if (!fits) {
      return std::nullopt;
    }
  }
  const auto* const name = stores ? "geosearchstore" : "geosearch";
  if (stores && (query.with_distance || query.with_score || query.with_place)) {
    refuse(step, "GEOSEARCHSTORE is not compatible with WITHDIST, WITHHASH and WITHCOORD options");
  } else if (centers != 1) {
    refuse(step,
           fmt::format("exactly one of FROMMEMBER or FROMLONLAT can be specified for {}", name));
  } else if (shapes != 1) {
    refuse(step, fmt::format("exactly one of BYRADIUS and BYBOX can be specified for {}", name));
  } else if (query.any && query.count == 0) {
    refuse(step, "the ANY argument requires COUNT argument");
  } else {
    return query;
  }
  return std::nullopt;
}

void reply_found(const GeoQuery& query, const std::vector<Found>& found, ReplyWriter& reply) {
  const auto more = static_cast<std::size_t>(query.with_distance) +
                    static_cast<std::size_t>(query.with_score) +
                    static_cast<std::size_t>(query.with_place);
  reply.array(found.size());
  for (const auto& one : found) {
    work::charge(work::kKeyChangeNs * static_cast<std::int64_t>(more));
    work::charge_element(one.member.size());
    if (more > 0) {
      reply.array(1 + more);
    }
    reply.bulk(one.member);
    if (query.with_distance) {
      reply.bulk(fmt::format("{:.4f}", one.distance / query.unit));
    }
    if (query.with_score) {
      reply.integer(static_cast<std::int64_t>(one.score));
    }
    if (query.with_place) {
      reply_place(place_of(one.score), reply);
    }
  }
}

// GEORADIUS and GEORADIUSBYMEMBER, whose center ends before the argument `at`.
void search_radius(const CallStep& step, std::size_t at) {
  const auto places = elements_of(step, step.arg(0), Type::kZset);
  if (!places) {
    return;
  }
  GeoQuery query;
  if (at == 3) {
    query.center = place_at(step, 1);
    if (!query.center) {
      return;
    }
  } else if (places->size() > 0 && !read_center(step, *places, step.arg(1), query)) {
    return;
  }
  const bool no_member = at == 2 && places->size() == 0;  // then Redis looks at no radius
  if (!no_member && !read_radius(step, at, query)) {
    return;
  }
  const bool may_store = !legacy::lacks_georadius_store(step.command) &&
                         !cmd::spec_of(step.command).name.ends_with("_ro");
  bool stores = false;  // a valid request with STORE has become GEOSEARCHSTORE
  for (at += 2; at < step.count(); ++at) {
    if (may_store && at + 1 < step.count() &&
        (same_word(step.arg(at), "STORE") || same_word(step.arg(at), "STOREDIST"))) {
      stores = true;
      ++at;
    } else if (!read_geo_option(step, at, query)) {
      return;
    }
  }
  if (stores) {
    return refuse(step,
                  "STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and "
                  "WITHCOORD options");
  }
  if (query.any && query.count == 0) {
    return refuse(step, "the ANY argument requires COUNT argument");
  }
  if (const auto found = search(step, query, *places)) {
    reply_found(query, *found, step.reply);
  }
}

// An array with what `tell` answers to each member that is named, found or not.
template <class Tell>
void each_place(const CallStep& step, const Tell& tell) {
  if (const auto places = elements_of(step, step.arg(0), Type::kZset)) {
    step.reply.array(step.count() - 1);
    for (std::size_t i = 1; i < step.count(); ++i) {
      tell(places->find(step.arg(i)));
    }
  }
}

}  // namespace

namespace calls {

void geoadd(const CallStep& step) {
  Command add = step.command;
  add.args = {step.arg(0)};
  const auto options = geoadd_options(step.command);
  std::size_t at = 1;
  for (; at < options.end; ++at) {
    add.args.push_back(step.arg(at));
  }
  if (at == step.count() || (step.count() - at) % 3 != 0 ||
      (!legacy::checks_geo_syntax_late(step.command) && options.only_new && options.only_old)) {
    return refuse(step, ErrorCode::kSyntax);
  }
  std::vector<Bytes> scores((step.count() - at) / 3);
  for (auto& score : scores) {
    const auto place = place_at(step, at);
    if (!place) {
      return;
    }
    score = std::to_string(geo_score(*place));
    add.args.push_back(score);
    add.args.push_back(step.arg(at + 2));
    at += 3;
  }
  zadd({add, step.table, step.target, step.max_value_bytes, step.version, step.now, step.reply,
        step.scripts});
}

void geopos(const CallStep& step) {
  each_place(step, [&step](const auto& found) {
    found ? reply_place(place_of(found->score), step.reply) : step.reply.nil_array();
  });
}

void geohash(const CallStep& step) {
  each_place(step, [&step](const auto& found) {
    if (!found) {
      return step.reply.nil();
    }
    // As others write it, whose latitudes go to the poles.
    const auto bits = geo_score(place_of(found->score), 90);
    Bytes text;
    for (int shift = 47; shift >= 2; shift -= 5) {
      text.push_back("0123456789bcdefghjkmnpqrstuvwxyz"[bits >> shift & 31]);
    }
    step.reply.bulk(text + '0');
  });
}

void geodist(const CallStep& step) {
  if (step.count() > 4 && !legacy::checks_geo_syntax_late(step.command)) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const auto unit = step.count() > 3 ? unit_at(step, 3) : std::optional<double>(1);
  if (!unit) {
    return;
  }
  if (step.count() > 4) {
    return refuse(step, ErrorCode::kSyntax);
  }
  const auto places = elements_of(step, step.arg(0), Type::kZset);
  if (!places) {
    return;
  }
  const auto a = places->find(step.arg(1));
  const auto b = places->find(step.arg(2));
  if (!a || !b) {
    return step.reply.nil();
  }
  step.reply.bulk(fmt::format("{:.4f}", distance(place_of(a->score), place_of(b->score)) / *unit));
}

void geosearch(const CallStep& step) {
  const auto places = elements_of(step, step.arg(0), Type::kZset);
  if (const auto query = places ? read_geo_query(step, 1, false, *places) : std::nullopt) {
    if (const auto found = search(step, *query, *places)) {
      reply_found(*query, *found, step.reply);
    }
  }
}

void geosearchstore(const CallStep& step) {
  const auto places = elements_of(step, step.arg(1), Type::kZset);
  const auto query = places ? read_geo_query(step, 2, true, *places) : std::nullopt;
  const auto matches = query ? search(step, *query, *places) : std::nullopt;
  if (!matches) {
    return;
  }
  std::vector<Scored> members;
  for (const auto& found : *matches) {
    work::push_back(members, {query->stores_distance ? found.distance / query->unit : found.score,
                              found.member});
  }
  const auto count = static_cast<std::int64_t>(members.size());
  if (replace(step, step.arg(0), sorted(Elements(Type::kZset, {}), std::move(members)))) {
    step.reply.integer(count);
  }
}

void georadius(const CallStep& step) { search_radius(step, 3); }
void georadius_ro(const CallStep& step) { search_radius(step, 3); }
void georadiusbymember(const CallStep& step) { search_radius(step, 2); }
void georadiusbymember_ro(const CallStep& step) { search_radius(step, 2); }

}  // namespace calls
}  // namespace kvorum::kv
