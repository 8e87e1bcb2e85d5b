package cloud

import (
	"maps"
	"slices"
	"time"
)

// CreateImage registers an AMI for x86_64, and returns its ID. All AMIs boot alike.
func (c *Cloud) CreateImage() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := c.id("ami")
	c.images[id], c.tags[id] = c.now(), map[string]string{}
	return id
}

func describeImages(a *call) (any, error) {
	type image struct {
		ID      string   `xml:"imageId"`
		Name    string   `xml:"name"`
		State   string   `xml:"imageState"`
		Arch    string   `xml:"architecture"`
		Created string   `xml:"creationDate"`
		Tags    []xmlTag `xml:"tagSet>item"`
	}
	var all []image
	for _, id := range slices.Sorted(maps.Keys(a.images)) {
		accepted, err := a.accept(a.tags[id], oneValueEach(map[string]string{"image-id": id, "name": id, "state": "available"}))
		if err != nil {
			return nil, err
		}
		if wanted := a.form.list("ImageId"); accepted && (len(wanted) == 0 || slices.Contains(wanted, id)) {
			all = append(all, image{id, id, "available", "x86_64", timestamp(a.images[id]), xmlTags(a.tags[id])})
		}
	}

	items, next, err := ec2Page(a, all)
	return struct {
		Images    []image `xml:"imagesSet>item"`
		NextToken string  `xml:"nextToken,omitempty"`
	}{items, next}, err
}

// describeSpotPriceHistory gives all types one price, which has not changed for an hour.
func describeSpotPriceHistory(a *call) (any, error) {
	type price struct {
		Type  string `xml:"instanceType"`
		Zone  string `xml:"availabilityZone"`
		Price string `xml:"spotPrice"`
		Since string `xml:"timestamp"`
	}
	var out struct {
		Prices []price `xml:"spotPriceHistorySet>item"`
	}
	for _, name := range slices.Sorted(maps.Keys(instanceTypes)) {
		for _, zone := range a.zones {
			out.Prices = append(out.Prices, price{name, zone, "0.040000", timestamp(a.now().Add(-time.Hour))})
		}
	}
	return out, nil
}
