//go:build cgo

package tenure

import (
	"container/list"
	"sync"
)

// fencedQueues has the calls of each queue in FIFO order, by the stepper's number for it. A queue
// exists only while it has a call.
var fencedQueues = struct {
	sync.Mutex
	byNumber map[uint64]*list.List
}{byNumber: map[uint64]*list.List{}}

// A queuePlace is one call in a queue.
type queuePlace struct {
	isFirst chan struct{} // Closed once the earlier calls have left.
	number  uint64
	element *list.Element
}

func joinQueue(number uint64) *queuePlace {
	fencedQueues.Lock()
	defer fencedQueues.Unlock()

	place := &queuePlace{isFirst: make(chan struct{}), number: number}
	queue := fencedQueues.byNumber[number]
	if queue == nil {
		queue = list.New()
		fencedQueues.byNumber[number] = queue
		close(place.isFirst)
	}
	place.element = queue.PushBack(place)
	return place
}

func (p *queuePlace) leave() {
	fencedQueues.Lock()
	defer fencedQueues.Unlock()

	queue := fencedQueues.byNumber[p.number]
	wasFirst := queue.Front() == p.element
	queue.Remove(p.element)

	if queue.Len() == 0 {
		delete(fencedQueues.byNumber, p.number)
	} else if wasFirst {
		close(queue.Front().Value.(*queuePlace).isFirst)
	}
}
