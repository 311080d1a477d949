// The shape of GEOSEARCH BYPOLYGON. Its edges are straight lines in longitude and latitude.
#pragma once

#include <vector>

namespace kvorum::kv {

// In degrees.
struct Place {
  double longitude = 0;
  double latitude = 0;
};

class Polygon {
 public:
  explicit Polygon(std::vector<Place> vertices);  // at least one

  // The mean of the vertices on the sphere. Distances are measured from it.
  Place center() const;
  // The corners of the bounding box.
  Place south_west() const { return south_west_; }
  Place north_east() const { return north_east_; }
  bool contains(const Place& place) const;

 private:
  std::vector<Place> vertices_;
  Place south_west_;
  Place north_east_;
};

}  // namespace kvorum::kv
