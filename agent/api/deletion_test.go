package api

import "context"

func (f *fakeSource) GuestDeletion(_ context.Context, id string) (GuestDeletion, error) {
	if id != "web" {
		return GuestDeletion{}, ErrNotFound
	}
	return GuestDeletion{IsDeleted: true, EndedAgoS: 12}, nil
}
