package datadir

import (
	"context"
	"errors"
	"io"
	"os"

	"rekindle/internal/osfile"
)

// copyBlock is how many bytes are copied between checks for cancellation.
const copyBlock = 64 << 20

// Copy copies a file and syncs the copy. It uses a reflink if the file system supports that, as XFS can, and an in-kernel copy otherwise.
func Copy(ctx context.Context, from, to string) (err error) {
	in, err := openRegular(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	if osfile.Clone(out, in) != nil {
		if err := copyBlocks(ctx, out, in); err != nil {
			return err
		}
	}
	return out.Sync()
}

func copyBlocks(ctx context.Context, out, in *os.File) error {
	for {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		_, err := io.CopyN(out, in, copyBlock) // uses copy_file_range if available
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
