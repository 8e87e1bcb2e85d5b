// Package auditlog copies the API server's audit log to the store.
//
// The API server only writes its files, so nothing here can hold it up, and the files are the queue during an outage. Every few seconds
// the [Uploader] takes the new lines as a [Segment]:
//
//	read the lines, sync the file, save the segment's name and byte range, create the object
//
// After a crash it creates the last segment again, under the same name. The store refuses that if it exists, so each record is stored
// once. Only a master whose disk has refused that state may repeat records.
//
// A master numbers its segments, sends an empty one when it is idle, and marks the last one when it ends in order. A listing thus shows
// every gap: package trail reads them.
//
// Other programs may change the files, so the uploader trusts only what it can prove:
//
//   - It goes on in a file that still has the last line that it read, and is the same inode.
//   - It goes on in the next file if that begins with the record that caused the rotation, and is no copy.
//   - It calls the master idle only at the clean end of the current file.
//
// Anything else is a break. The uploader resumes with the first record that is newer than the stored ones, and marks its segments as
// lost. The API server keeps a file open that has lost its name, so only a record that is newer than the break ends that.
package auditlog
