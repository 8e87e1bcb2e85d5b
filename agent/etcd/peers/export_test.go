package peers

// Pinned makes c behave as if its first View had come from a cluster.
func (c *Client) Pinned(cluster uint64) *Client {
	c.cluster.Store(cluster)
	return c
}
